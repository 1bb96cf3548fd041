package check

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// Recorded returns what a catalog has of a path.
func Recorded(cat *catalog.Catalog, path string) Item {
	it := Item{Path: path, Entry: cat.Tree.Get(path), Left: cat.IsLeftBehind(path)}
	if rec := cat.Record(path); rec != nil {
		it.Disk, it.Suspect = rec.Disk(), rec.Suspect
	}
	it.Ignored = cat.IgnoresKnown(path) || cat.IsWithheld(path) || cat.Presence(path) == catalog.Unstorable
	it.HasBelow = it.Entry.IsDir() || it.Disk.Kind == merkle.Dir || cat.Tree.HasLive(path)
	return it
}

// An Item is one path as it is recorded and as it is on disk.
type Item struct {
	Path     string
	Entry    *merkle.Entry
	Disk     index.Disk // as recorded
	Suspect  bool
	Ignored  bool             // or left out, or unstorable
	Left     bool             // a directory that stays although it was deleted elsewhere
	HasBelow bool             // something may be recorded below it
	Info     safefs.Info      // on disk; zero: nothing is there
	target   string           // of a symlink, on disk
	Err      error            // why it cannot be examined
	Content  merkle.BlockList // on disk, of a file whose content differs
}

// stat adds what is on disk.
func (it *Item) stat(root *safefs.Root) {
	it.Info, it.Err = root.Lstat(it.Path)
	if folder.Absent(it.Err) {
		it.Info, it.Err = safefs.Info{}, nil
	}
	if it.Info.Kind == safefs.Symlink {
		it.target, _ = root.Readlink(it.Path)
	}
}

// sameAs reports whether a path's record and its state on disk are both as at an earlier look.
func (it Item) sameAs(other Item) bool {
	mine, others := it.Disk, other.Disk
	mine.ReadAt, others.ReadAt = 0, 0
	same := merkle.SameEntry(it.Entry, other.Entry) && mine == others && it.Suspect == other.Suspect && (it.Err == nil) == (other.Err == nil)
	if it.Info.Kind == safefs.Dir && it.Disk.Kind == merkle.Dir { // changes inside it do not count
		return same && other.Info.Kind == safefs.Dir && it.Info.Mode == other.Info.Mode && it.Info.Inode == other.Info.Inode
	}
	return same && it.Info == other.Info
}

// A finding is how a path differs.
type finding struct{ what, expected, found string }

// differs returns how a path differs from what is recorded, or nil.
func (c *checker) differs(it Item) *finding {
	e, d := it.Entry, it.Disk
	switch {
	case it.Err != nil:
		return &finding{"unreadable", "an accessible path", it.Err.Error()}
	case c.explained(it), it.Ignored, it.Left:
		return nil
	case !e.Live() && d.Kind == 0:
		if it.Info.Kind == 0 || it.Info.Kind == safefs.Other {
			return nil
		}
		return &finding{"unknown", "nothing", describeInfo(it.Info)}
	case !e.Live():
		return &finding{"record", "a synced version for the record: " + describeDisk(d), "none"}
	case d.Kind == 0:
		return &finding{"record", "a record of the file on disk: " + describeEntry(e), "none"}
	case d.Kind != e.Kind || (e.Kind == merkle.File && d.Size != e.Size):
		return &finding{"record", "a record of " + describeEntry(e), describeDisk(d)}
	case it.Suspect:
		return &finding{"content", "the synced version", "a different file, found earlier: it will be replaced by the peers' version"}
	case it.Info.Kind == 0:
		return &finding{"missing", describeDisk(d), "nothing"}
	case d.Kind == merkle.Dir && it.Info.Kind == safefs.Dir && d.Mode == it.Info.Mode:
		return nil // the inode may differ: the contents are checked by themselves
	case !folder.SameDisk(d, it.Info):
		return &finding{"changed", describeDisk(d), describeInfo(it.Info)}
	case e.Kind == merkle.Symlink && it.target != e.Target:
		return &finding{"changed", "symlink to " + e.Target, "symlink to " + it.target}
	}
	return nil
}

// explained reports whether a swap that is not in the index yet accounts for a path. The next start recovers it.
func (c *checker) explained(it Item) bool {
	if folder.Below(c.moved...)(it.Path) || it.Info.Kind != 0 && slices.Contains(c.copies, it.Path) {
		return true
	}
	return slices.ContainsFunc(c.left[it.Path], func(i index.Intent) bool {
		switch {
		case i.Entry == nil: // a record, or an implied directory
			return it.Info.Kind != 0
		case i.Entry.Kind == merkle.Tombstone:
			return it.Info.Kind == 0
		case i.Entry.Kind == merkle.Dir:
			return it.Info.Kind == safefs.Dir
		}
		return it.Info.Inode == i.Disk.Inode && it.Info.Size == i.Disk.Size && it.Info.MTime == i.Disk.MTime
	})
}

func describeDisk(d index.Disk) string {
	return describe(d.Kind.String(), d.Kind, d.Mode, d.Size, d.MTime, d.Inode)
}

func describeInfo(info safefs.Info) string {
	return describe(info.Kind.String(), folder.KindOf(info.Kind), info.Mode, info.Size, info.MTime, info.Inode)
}

func describe(name string, k merkle.Kind, mode uint32, size, mtime int64, inode uint64) string {
	parts := []string{name}
	if k != merkle.Symlink {
		parts = append(parts, "mode "+catalog.Octal(mode))
	}
	if k != merkle.Dir {
		parts = append(parts, fmt.Sprintf("%d bytes", size), "changed "+time.Unix(0, mtime).UTC().Format(time.RFC3339Nano), fmt.Sprintf("inode %d", inode))
	}
	return strings.Join(parts, ", ")
}

func describeEntry(e *merkle.Entry) string {
	if e.Kind == merkle.File {
		return fmt.Sprintf("%s, %d bytes", e.Kind, e.Size)
	}
	return e.Kind.String()
}
