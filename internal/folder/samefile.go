package folder

import (
	"time"

	"resonate/internal/folder/index"
	"resonate/internal/folder/samefile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file gathers the evidence for package samefile.

// Same reports whether the file at path, which now describes, is the one that was recorded as was.
func (fo *Folder) Same(was index.Disk, path string, now index.Disk) samefile.Match {
	earlier, later := samefile.Observation{Disk: was}, samefile.Observation{Disk: now}
	if m := fo.Volume.Same(earlier, later); m != samefile.Maybe {
		return m
	}
	later.Born, _ = fo.Root.BirthTime(path) // 0 if the disk cannot tell
	return fo.Volume.Same(earlier, later)
}

// SameMoved is Same for a file that may have been moved, but not deleted. With stable IDs it never returns Maybe.
func (fo *Folder) SameMoved(was, now index.Disk) samefile.Match {
	return fo.Volume.Same(samefile.Observation{Disk: was, Exists: true}, samefile.Observation{Disk: now})
}

// AfterMove returns the record of a file that this node has moved, with the ID and mtime that it has got by that. info
// describes its new path. If that is another file, or may be and looks different, the record stays as it is, and does
// not match.
func (fo *Folder) AfterMove(was index.Disk, info safefs.Info) index.Disk {
	if now := DiskOf(info); fo.SameMoved(was, now).Or(was.Kind == merkle.Dir || samefile.Alike(was, now)) {
		was.Inode = info.Inode
		if info.MTime == was.MTime-was.MTime%int64(time.Second) { // a rename on EncFS drops the fraction
			was.MTime = info.MTime
		}
	}
	return was
}
