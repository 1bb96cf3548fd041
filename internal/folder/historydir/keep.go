package historydir

import (
	"encoding/hex"
	"errors"
	"io/fs"
	"path"
	"strings"
	"syscall"
	"time"

	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/sys/errkind"
)

// The history holds displaced and deleted files as plain files, named .resonate/history/PATH~TIME. TIME is when the
// file was displaced, in UTC to the microsecond. A directory that was deleted with all its contents is archived whole
// under such a name.
const keptLayout = "20060102T150405.000000Z"

// keptMark separates a kept file's name from its time.
const keptMark = "~"

// KeptPath returns the path in the history for a file that is displaced from p at the time at. Names that would exceed
// 255 bytes are truncated, and tagged with a hash of the full name.
func KeptPath(p string, at time.Time) string { return keptPath(p, at, longKept) }

// The most bytes that the history keeps of a name, before the time.
const (
	longKept  = 255 - len(keptMark) - len(keptLayout)
	shortKept = 100 // where the disk refuses that: EncFS allows 175 bytes with the time, and eCryptfs 143
)

func keptPath(p string, at time.Time, most int) string {
	dir, name := merkle.SplitPath(p)
	return path.Join(folder.HistoryDir, dir, shorten(name, most)+keptMark+at.UTC().Format(keptLayout))
}

// KeptName returns a name as it is stored in the history, without the time. It shortens a long one: see KeptPath.
func KeptName(name string) string { return shorten(name, longKept) }

// keptNames returns the forms that a name can have in the history, without the time.
func keptNames(name string) []string { return []string{KeptName(name), shorten(name, shortKept)} }

func shorten(name string, most int) string {
	if len(name) <= most {
		return name
	}
	whole := merkle.HashBlock([]byte(name))
	return strings.ToValidUTF8(name[:most-17], "") + keptMark + hex.EncodeToString(whole[:8])
}

// parseKept splits a name in the history into the original name and the time.
func parseKept(name string) (base string, at time.Time, ok bool) {
	i := strings.LastIndex(name, keptMark)
	if i < 0 {
		return "", at, false
	}
	when, difference := strings.CutSuffix(name[i+len(keptMark):], "D")
	if difference {
		when += "Z"
	}
	at, err := time.Parse(keptLayout, when)
	return name[:i], at, err == nil
}

// Keep moves the file from to the history, as a former version of the path p.
func (h *History) Keep(from, p string) error {
	_, err := h.archive(from, p)
	return err
}

// archive is Keep, and returns the name in the history.
func (h *History) archive(from, p string) (string, error) {
	h.spares.forget(p)
	return withKeptLimit(func(most int) (string, error) { return h.archiveAs(from, p, most) })
}

// withKeptLimit calls keep with the usual limit for names, and again with the short one if the disk refuses the name.
func withKeptLimit(keep func(most int) (string, error)) (string, error) {
	kept, err := keep(longKept)
	if errkind.Is(err, syscall.ENAMETOOLONG) {
		return keep(shortKept)
	}
	return kept, err
}

func (h *History) archiveAs(from, p string, most int) (string, error) {
	for at := time.Now(); ; at = at.Add(time.Microsecond) {
		to := keptPath(p, at, most)
		err := fs.ErrNotExist
		if !isShortened(to) { // its directory is usually there
			err = h.root.Move("history.move", from, to)
		}
		if folder.Absent(err) {
			if err := h.PrepareKept(to, p); err != nil {
				return "", err
			}
			err = h.root.Move("history.move", from, to)
		}
		if errors.Is(err, fs.ErrExist) {
			continue
		}
		if err != nil {
			_ = h.dropName(to) // a note without its version does no harm
		}
		h.Totals.Added(to)
		return to, err
	}
}

// PrepareKept prepares the history for moving a file from p to kept, its KeptPath.
func (h *History) PrepareKept(kept, p string) error {
	if err := h.root.MkdirAll("history.mkdir", path.Dir(kept), 0o700); err != nil {
		return err
	}
	return h.NoteName(kept, path.Base(p))
}

// KeepMode records the mode of a directory that was removed from p, as an empty directory in the history.
func (h *History) KeepMode(p string, mode uint32) error {
	_, err := withKeptLimit(func(most int) (string, error) {
		kept := keptPath(p, time.Now(), most)
		if err := h.PrepareKept(kept, p); err != nil {
			return "", err
		}
		defer h.Totals.Added(kept)
		return kept, h.root.Mkdir("history.mode", kept, mode&0o1777|0o500) // the history must stay readable
	})
	return err
}
