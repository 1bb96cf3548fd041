// Package historyname names the files and directories in a folder's history. None has the name or the extension that it
// had in the folder, so that test runners and web servers do not take the history for a part of the project.
//
//   - A version is named NAME~TIME. TIME is when it was displaced, in UTC to the microsecond.
//   - It is in a mirror, NAME~dir, which stands for a directory of the folder.
//   - A directory that was deleted with its contents is one version, a tree. Each name in it ends with the tree's time.
package historyname

import (
	"encoding/hex"
	"errors"
	"io/fs"
	"path"
	"regexp"
	"strings"
	"time"

	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

const (
	// Mark separates a name from its time.
	Mark       = "~"
	layout     = "20060102T150405.000000Z"
	mirrorMark = Mark + "dir"
)

// The most bytes that the history keeps of a name, before the time.
const (
	Long  = 255 - len(Mark) - len(layout)
	Short = 100 // where the disk refuses that: EncFS allows 175 bytes with the time, and eCryptfs 143
)

// Ending returns what follows the name of a version that was displaced at a time.
func Ending(at time.Time) string { return Mark + at.UTC().Format(layout) }

// Shorten truncates a name of over most bytes, and tags it with a hash of the full name.
func Shorten(name string, most int) string {
	if len(name) <= most {
		return name
	}
	whole := merkle.HashBlock([]byte(name))
	return strings.ToValidUTF8(name[:most-17], "") + Mark + hex.EncodeToString(whole[:8])
}

// Parse splits the name of a version into the original name and the time.
func Parse(name string) (base string, at time.Time, ok bool) {
	i := strings.LastIndex(name, Mark)
	if i < 0 {
		return "", at, false
	}
	when, difference := strings.CutSuffix(name[i+len(Mark):], "D")
	if difference {
		when += "Z"
	}
	at, err := time.Parse(layout, when)
	return name[:i], at, err == nil
}

// Mirror returns the path of a directory's mirror, from the top of the history. A name of over Short bytes stays as it
// is, because the disk may refuse a longer one.
func Mirror(dir string) string {
	return eachName(dir, func(name string) string {
		if len(name) > Short {
			return name
		}
		return name + mirrorMark
	})
}

// Mirrored is the reverse of Mirror. A name without the mark stands for itself.
func Mirrored(mirror string) string {
	return eachName(mirror, func(name string) string {
		if base, marked := strings.CutSuffix(name, mirrorMark); marked && len(base) <= Short && safefs.Valid(base) == nil {
			return base
		}
		return name
	})
}

func eachName(dir string, change func(string) string) string {
	if dir == "" {
		return ""
	}
	names := strings.Split(dir, "/")
	for i, name := range names {
		names[i] = change(name)
	}
	return strings.Join(names, "/")
}

// A note beside a version with a shortened name holds the full name. The note's name ends with N instead of Z, so that
// no release mistakes it for a version.

var shortened = regexp.MustCompile(Mark + `[0-9a-f]{16}$`)

// MayBeShortened reports whether a name, without its time, may be a result of Shorten.
func MayBeShortened(base string) bool {
	return strings.Contains(base, Mark) && shortened.MatchString(base)
}

// NeedsNote reports whether the name of a file in the history may be a shortened one.
func NeedsNote(kept string) bool {
	name := path.Base(kept)
	if strings.Count(name, Mark) < 2 {
		return false
	}
	base, _, ok := Parse(name)
	return ok && MayBeShortened(base)
}

// NotePath returns the path of the note of a file in the history.
func NotePath(kept string) string { return kept[:len(kept)-1] + "N" }

// WriteNote stores the full name of a file in the history, if its name there is shortened.
func WriteNote(root *safefs.Root, kept, name string) error {
	if !NeedsNote(kept) {
		return nil
	}
	write := func() error {
		_, err := root.WriteFile("history.name", NotePath(kept), []byte(name), 0o600, time.Now().UnixNano())
		return err
	}
	err := write()
	if errors.Is(err, fs.ErrExist) { // a loss of power may have left it empty
		err = errors.Join(root.Remove("history.name", NotePath(kept)), write())
	}
	return err
}
