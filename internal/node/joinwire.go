package node

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"resonate/internal/control"
	"resonate/internal/folder/topdir"
	"resonate/internal/network/members"
	"resonate/syncproto"
)

// A "join@resonate" channel carries JSON objects, one per line, in alternating directions (docs/formats.md). Unknown
// fields are ignored, so that versions can mix.

// joinProtocol is the version of this conversation.
const joinProtocol = 1

// maxJoinLine limits a line, in bytes. It fits a tree page with the longest paths, and a member set in base64.
const maxJoinLine = 8 << 20

// A joinHello is the joiner's first message.
type joinHello struct {
	Protocol int    `json:"protocol"`
	Release  int    `json:"release,omitempty"` // as in syncproto.Hello
	Software string `json:"software"`
	Name     string `json:"name"`
	Folder   string `json:"folder"` // ID
	Shared   bool   `json:"shared"` // the ID is final
	List     bool   `json:"list"`   // the inviter's tree is to be listed
}

// checkRelease refuses the other side of a join if its release is too old. Both sides show the text.
func checkRelease(machine string, release int) error {
	if release >= syncproto.OldestRelease {
		return nil
	}
	return fmt.Errorf("%s runs a resonate that is too old to join: upgrade resonate on that machine to %s or later, and use the same code",
		machine, syncproto.ReleaseName(syncproto.OldestRelease))
}

// A joinWelcome answers it.
type joinWelcome struct {
	Release  int    `json:"release,omitempty"`
	Software string `json:"software"`
	Name     string `json:"name"`
	Machine  string `json:"machine,omitempty"` // what its machine calls itself
	Folder   string `json:"folder"`
	Shared   bool   `json:"shared"`
	Files    int    `json:"files"`
	Bytes    int64  `json:"bytes"`
	AtLeast  bool   `json:"at_least,omitempty"`  // the inviter has not read all its files yet
	Refused  string `json:"refused,omitempty"`   // why the join is refused
	ReadOnly bool   `json:"read_only,omitempty"` // the code admits a guest

	Mode topdir.Mode `json:"mode,omitempty"` // of the folder's directory

	Absent   []absentNode      `json:"absent,omitempty"`
	Scanning *control.Progress `json:"scanning,omitempty"` // if set, this is only progress, and the welcome follows
}

// machine returns the name of the inviter's machine.
func (w joinWelcome) machine() string { return members.HostOf(cmp.Or(w.Machine, w.Name)) }

// A joinDecision is the joiner's last message.
type joinDecision struct {
	Join     bool     `json:"join"`
	Replaces []string `json:"replaces,omitempty"` // IDs from joinWelcome.Absent

	// From a guest, whose profile no member keeps: the claim of its machine.
	Proof   []byte `json:"proof,omitempty"`
	Machine string `json:"machine,omitempty"`
}

// A joinAdmission is the inviter's last message, with the output of members.Set.Encode.
type joinAdmission struct {
	Members []byte `json:"members"`
	Refused string `json:"refused,omitempty"`
}

// A joinConn is one end of the conversation.
type joinConn struct {
	in  *bufio.Reader
	out io.Writer
}

func newJoinConn(s io.ReadWriter) *joinConn { return &joinConn{bufio.NewReaderSize(s, 64<<10), s} }

func (t *joinConn) send(v any) error {
	line, err := json.Marshal(v)
	if err != nil {
		return err
	}
	_, err = t.out.Write(append(line, '\n'))
	return err
}

// receive reads one line into v. An end of the stream is io.ErrUnexpectedEOF.
func (t *joinConn) receive(v any) error {
	var line []byte
	for {
		part, err := t.in.ReadSlice('\n')
		if len(line)+len(part) > maxJoinLine {
			return fmt.Errorf("the other machine sent a line of more than %d bytes", maxJoinLine)
		}
		line = append(line, part...)
		switch {
		case errors.Is(err, bufio.ErrBufferFull):
			continue
		case errors.Is(err, io.EOF):
			return io.ErrUnexpectedEOF
		case err != nil:
			return err
		}
		if err := json.Unmarshal(line, v); err != nil {
			return fmt.Errorf("the other machine sent an invalid message: %w", err)
		}
		return nil
	}
}

// sendTree sends a tree, page by page.
func (t *joinConn) sendTree(next func() (control.TreePage, error)) error {
	for {
		page, err := next()
		if err == nil {
			err = t.send(page)
		}
		if err != nil || !page.More || len(page.Entries) == 0 {
			return err
		}
	}
}
