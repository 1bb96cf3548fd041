// Package ignorefile edits the ignore file at the top of a folder, previews which paths on the disk a set of ignore
// rules matches, and finds the rules that override a pattern.
package ignorefile

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/ignore"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/text/textfile"
)

// A Set is the ignore rules that a user edits.
type Set struct {
	Shared string   `json:"shared"` // the text of the ignore file at the top of the folder
	Own    []string `json:"own"`    // this machine's own patterns, in order
}

var errChanged = errors.New(ignore.Name + " has changed since you opened it: reload the page, and edit it again")

// read returns the bytes of an ignore file, or nothing if it does not exist.
func read(root *safefs.Root, path string) ([]byte, error) {
	f, err := root.OpenFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, ignore.MaxSize+1))
	if len(data) > ignore.MaxSize {
		return nil, fmt.Errorf("%s is larger than 1 MiB", path)
	}
	return data, err
}

// ReadShared returns the ignore file at the top of a folder as UTF-8 with LF line ends, or "" if there is none.
func ReadShared(root *safefs.Root) (string, error) {
	data, err := read(root, ignore.Name)
	if err != nil {
		return "", err
	}
	return decode(data)
}

func decode(data []byte) (string, error) {
	text, err := textfile.Decode(data)
	if err != nil {
		cause, remedy := folder.RulesProblem(err)
		return "", fmt.Errorf("%s: %s; %s", ignore.Name, cause, remedy)
	}
	return strings.ReplaceAll(string(textfile.Newlines(text)), "\r\n", "\n"), nil
}

// CheckNew returns an error if text has a pattern that cannot match any path, and was has not.
func CheckNew(was, text string) error {
	old := map[string]bool{}
	for line := range strings.SplitSeq(was, "\n") {
		old[line] = true
	}
	for line := range strings.SplitSeq(text, "\n") {
		if old[line] || strings.TrimSpace(line) == "" || line[0] == '#' {
			continue
		}
		if rules, _ := ignore.ParseText(ignore.Name, []byte(line)); rules.Len() == 0 {
			return fmt.Errorf("invalid pattern %q: it cannot match any path", line)
		}
	}
	return nil
}

// WriteShared atomically replaces the ignore file at the top of a folder, unless it differs from was, the text that
// ReadShared returned. The file keeps its permissions and its kind of line ends.
func WriteShared(root *safefs.Root, was, text string) error {
	if text == was {
		return nil
	}
	old, err := read(root, ignore.Name)
	if err != nil {
		return err
	}
	if now, err := decode(old); err != nil || now != was {
		return errChanged
	}
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	if bytes.Contains(old, []byte("\r\n")) {
		text = strings.ReplaceAll(text, "\n", "\r\n")
	}
	if _, err := textfile.Decode([]byte(text)); err != nil {
		return fmt.Errorf("the ignore rules were not saved: %w; correct that line", err)
	}
	if len(text) > ignore.MaxSize {
		return errors.New("the ignore rules are larger than 1 MiB")
	}
	info, absent := root.Lstat(ignore.Name)
	if absent != nil {
		info.Mode = 0o644
	}
	temp := folder.TmpDir + "/rules-" + rand.Text()
	defer func() { _ = root.Remove("rules.remove", temp) }() // else the daemon does, at its next start
	if _, err := root.WriteFile("rules.write", temp, []byte(text), info.Mode, time.Now().UnixNano()); err != nil {
		return err
	}
	if err := root.Sync(temp); err != nil {
		return err
	}
	if absent != nil {
		return root.Move("rules.move", temp, ignore.Name)
	}
	return swap(root, temp, old)
}

// swap exchanges temp with the ignore file. It puts that back if it is not old, because a peer has just replaced it.
func swap(root *safefs.Root, temp string, old []byte) error {
	if err := root.Exchange("rules.exchange", temp, ignore.Name); err != nil {
		return err
	}
	if displaced, err := read(root, temp); err != nil || !bytes.Equal(displaced, old) {
		return errors.Join(errChanged, root.Exchange("rules.back", temp, ignore.Name))
	}
	return nil
}
