package documents

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"resonate/folder"
	"resonate/merkle"
	"resonate/replica/internal/pathlist"
)

// Unlocked remembers the renames that this node has made without their locks, as when it was cut off, until all members
// have seen them. Another node may have held a lock on what was renamed. It belongs to the replica's loop.
type Unlocked struct {
	file    string
	renames []rename // oldest first

	kept map[string]bool // the old names that a lock's holder has kept
	last time.Time       // when the last of those was announced
}

type rename struct {
	after    merkle.Stamp // this node's last stamp before it
	from, to string
}

// fileName has a line for each rename: the stamp, and both names, quoted as in Go.
const fileName, lineFormat = "renamed-unlocked", "%d %q %q\n"

// maxRenames limits the list. Later renames are not taken back.
const maxRenames = 10000

// Load reads the renames of an earlier run.
func (u *Unlocked) Load(state string) error {
	u.file = filepath.Join(state, fileName)
	var r rename
	return pathlist.Read(u.file, lineFormat, func() { u.renames = append(u.renames, r) }, &r.after, &r.from, &r.to)
}

// Add remembers a rename that gets a stamp above after.
func (u *Unlocked) Add(after merkle.Stamp, from, to string) error {
	if n := len(u.renames); n == maxRenames || n > 0 && u.renames[n-1].apply(from) == to {
		return nil // or it has moved with its directory
	}
	u.renames = append(u.renames, rename{after, from, to})
	f, err := os.OpenFile(u.file, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, lineFormat, after, from, to)
	return errors.Join(err, f.Close())
}

func (r rename) apply(path string) string {
	if folder.Below(r.from)(path) {
		return r.to + path[len(r.from):]
	}
	return path
}

// Any reports whether a rename is remembered.
func (u *Unlocked) Any() bool { return len(u.renames) > 0 }

// Prune forgets the renames if all members have seen a later stamp of this node than seen was before the last one.
func (u *Unlocked) Prune(seen merkle.Stamp) {
	if n := len(u.renames); n > 0 && len(u.kept) == 0 && seen > u.renames[n-1].after && folder.IgnoreMissing(os.Remove(u.file)) == nil {
		u.renames = nil
	}
}

// Kept notes that the holder of a lock has kept a path that this node has deleted, perhaps by a rename.
func (u *Unlocked) Kept(path string, now time.Time) {
	if u.kept == nil {
		u.kept = make(map[string]bool)
	}
	u.kept[path], u.last = true, now
}

// KeptSince returns when the last path was kept; zero if none waits.
func (u *Unlocked) KeptSince() time.Time { return u.last }

// TakeKept returns the renames that have moved the kept paths, each as the old name and the name that it has now. A
// path that came back may have been renamed again, so it can have several. Directories come before their contents.
func (u *Unlocked) TakeKept() (moved [][2]string) {
	for path := range u.kept {
		for i, r := range u.renames {
			if r.apply(path) == path {
				continue
			}
			// The file may have been renamed by itself as well, later or with another directory.
			for _, from := range []string{r.from, path} {
				to := from
				for _, later := range u.renames[i:] {
					to = later.apply(to)
				}
				if to != from {
					moved = append(moved, [2]string{from, to})
				}
			}
		}
	}
	slices.SortFunc(moved, func(a, b [2]string) int { return slices.Compare(a[:], b[:]) })
	u.kept, u.last = nil, time.Time{}
	return slices.Compact(moved)
}
