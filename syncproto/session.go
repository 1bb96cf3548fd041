package syncproto

import (
	"hash/crc32"
	"strings"

	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// A FolderID names a folder.
type FolderID [16]byte

// A Hello is the first message of either side.
type Hello struct {
	Protocol uint32
	Release  uint32 // the sender's; 0 before release 0.8
	Node     merkle.NodeID
	Instance [16]byte // random per start; tells apart two running processes with the same key
	Name     string   // for display, at most MaxText bytes
	Software string   // for display, at most MaxText bytes
	Folder   FolderID
	Shared   bool         // whether Folder is final
	SharedAt int64        // seconds since 1970
	Highest  merkle.Stamp // the receiver's highest stamp that the sender has seen
	Members  []Known
	Horizon  merkle.Vector
	Root     merkle.Hash

	SendsOnly bool // the sender accepts no changes, so none need be announced to it
	Lazy      bool // the sender fetches contents on demand, and may evict them again

	// The store sets neither of these, and a member sets MergeQueries for no guest.
	MergeQueries bool // the sender answers a MergeQuery
	Packed       bool // the sender understands packed messages

	Time int64 // the sender's clock, in microseconds since 1970; 0 if not sent

	Site string // the sender's site, at most MaxText bytes; "" means it syncs with every node

	Local  bool     // the sender has started the receiver's end of the link, on its own machine
	Unread []DirTag // the top-level directories of a new node that it is still reading; at most MaxUnread

	Guest bool // as far as the sender knows, one side of this session is a guest

	ShortRoots bool // the sender understands Root.Changes
}

// MaxUnread is the most directories that a hello names.
const MaxUnread = 256

// A DirTag stands for the name of a directory, which may be too long for a hello.
type DirTag uint32

// TagOf returns the tag of a name.
func TagOf(name string) DirTag { return DirTag(crc32.ChecksumIEEE([]byte(name))) }

// A Known lists the stamps that a member is known to have seen.
type Known struct {
	Node merkle.NodeID
	Seen merkle.Vector
}

// An Accept confirms the folder ID that follows from both hellos.
type Accept struct{ Folder FolderID }

// A Root carries the sender's current root hashes, and the stamps that each member has seen.
type Root struct {
	State, Content merkle.Hash
	Members        []Known
	Horizon        merkle.Vector
	Time           int64 // as in Hello

	// In a large cluster, nodes report their roots to a hub instead of to each other. Hub is zero if the sender
	// reports to all its peers, and the other fields are then unset.
	Hub    merkle.NodeID // the sender's hub, which may be the sender itself
	Serial uint64        // grows whenever State changes
	Agree  []RootID      // from the receiver's hub: the roots reported to it that equal State; at most MaxAudience
	Ask    bool          // the sender asks for the receiver's Root

	Changes *RootChanges // not nil in a short Root, which a Conn makes whole
}

// A Bye is the last message before a side disconnects. Reason is truncated to maxReason bytes when sent.
type Bye struct{ Reason string }

// frameOverhead is an upper bound of a frame's overhead in bytes.
const frameOverhead = 16

// Fit drops Members from the end until the hello fits maxHello. If even the sender's own vector is too large, Fit drops
// that and the horizon too, and returns false. The caller must then send a Root at once, which has room for them.
func (m *Hello) Fit() bool {
	members, size := fitMembers(m.Members, helloMember, len(wire.Append(nil, m.fields)), maxHello)
	if m.Members = members; size <= maxHello {
		return true
	}
	m.Members, m.Horizon = nil, nil
	return false
}

// Fit drops Members from the end until the message fits a frame. The sender's own vector comes first, and the other
// members send theirs themselves.
func (m *Root) Fit() {
	items := len(m.Horizon) + len(m.Agree)
	for _, k := range m.Members {
		items += 1 + len(k.Seen)
	}
	if items < MaxFrame/128 { // not worth an encoding
		return
	}
	m.Members, _ = fitMembers(m.Members, rootMember, len(wire.Append(nil, m.fields)), MaxFrame)
}

// fitMembers returns the longest prefix of members, at least one, with which a message fits limit, and the resulting
// frame size. size is the message's size with all members.
func fitMembers(members []Known, number wire.Number, size, limit int) ([]Known, int) {
	size += frameOverhead
	for size > limit && len(members) > 1 {
		last := len(members) - 1
		size -= len(wire.AppendEnvelope(nil, number, members[last].fields))
		members = members[:last]
	}
	return members, size
}

// Field numbers of Members in Hello and Root.
const helloMember, rootMember = 10, 3

func (m *Hello) kind() Kind { return KindHello }

// Fields 16, 17, 21, 22 and 25 are retired.
func (m *Hello) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.Protocol)
	wire.Array(c, 2, m.Node[:])
	wire.Array(c, 3, m.Instance[:])
	wire.String(c, 4, &m.Name)
	wire.String(c, 5, &m.Software)
	wire.Array(c, 6, m.Folder[:])
	wire.Bool(c, 7, &m.Shared)
	wire.Uint(c, 8, &m.SharedAt)
	wire.Uint(c, 9, &m.Highest)
	wire.CheckedList(c, helloMember, &m.Members, (*Known).fields, (*Known).check)
	merkle.VectorField(c, 11, &m.Horizon)
	wire.Array(c, 12, m.Root[:])
	wire.Bool(c, 13, &m.SendsOnly)
	wire.Bool(c, 14, &m.Lazy)
	wire.String(c, 15, &m.Site)
	wire.Fixed(c, 18, &m.Time)
	wire.Bool(c, 19, &m.MergeQueries)
	wire.Bool(c, 20, &m.Packed)
	wire.Bool(c, 23, &m.Local)
	wire.List(c, 24, &m.Unread, MaxUnread, func(t *DirTag, c *wire.Codec) { wire.Uint(c, 1, t) })
	wire.Bool(c, 26, &m.Guest)
	wire.Uint(c, 27, &m.Release)
	wire.Bool(c, 28, &m.ShortRoots)
}

func (m *Hello) check() error {
	switch {
	case m.Node.IsZero():
		return malformed("hello without node ID")
	case max(len(m.Name), len(m.Software), len(m.Site)) > MaxText:
		return malformed("name, software or site of more than %d bytes", MaxText)
	}
	return checkEach(m.Members, (*Known).check)
}

func (k *Known) fields(c *wire.Codec) {
	wire.Array(c, 1, k.Node[:])
	merkle.VectorField(c, 2, &k.Seen)
}

func (k *Known) check() error {
	if k.Node.IsZero() {
		return malformed("member without ID")
	}
	return nil
}

func (m *Accept) kind() Kind { return KindAccept }

func (m *Accept) fields(c *wire.Codec) { wire.Array(c, 1, m.Folder[:]) }

func (m *Accept) check() error { return nil }

func (m *Root) kind() Kind { return KindRoot }

func (m *Root) fields(c *wire.Codec) {
	wire.Array(c, 1, m.State[:])
	wire.Array(c, 2, m.Content[:])
	wire.CheckedList(c, rootMember, &m.Members, (*Known).fields, (*Known).check)
	merkle.VectorField(c, 4, &m.Horizon)
	wire.Fixed(c, 5, &m.Time)
	wire.Array(c, 6, m.Hub[:])
	wire.Uint(c, 7, &m.Serial)
	wire.List(c, 8, &m.Agree, MaxAudience, (*RootID).fields)
	wire.Bool(c, 9, &m.Ask)
	wire.Optional(c, 10, &m.Changes, (*RootChanges).fields)
}

func (m *Root) check() error {
	if len(m.Agree) > MaxAudience {
		return malformed("more than %d agreeing roots", MaxAudience)
	}
	if m.Changes != nil {
		if err := checkEach(m.Changes.Raises, (*Raise).check); err != nil {
			return err
		}
	}
	return checkEach(m.Members, (*Known).check)
}

func (m *Bye) kind() Kind { return KindBye }

func (m *Bye) fields(c *wire.Codec) {
	if b, read := c.Read(1); len(b) > maxReason {
		c.Fail(malformed("reason of %d bytes", len(b)))
	} else if read {
		m.Reason = string(b)
	} else if c.Writing() {
		reason := m.Reason
		if len(reason) > maxReason {
			reason = strings.ToValidUTF8(reason[:maxReason], "")
		}
		wire.String(c, 1, &reason)
	}
}

func (m *Bye) check() error { return nil }
