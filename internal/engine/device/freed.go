package device

import (
	"math"
	"time"

	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// Many apps save a file in steps: they remove it or rename it aside, and then upload or rename another to its name.
// Each step takes effect at once. But the device's record of the name says where the old file has gone, and what the
// device puts there soon afterwards replaces that file.

// saveTime is the longest pause between the steps of a save.
const saveTime = time.Minute

// A freeing says how a device has taken a file or directory from its name.
type freeing struct {
	at      int64  // just before that, in microseconds since 1970; 0: it has not
	mode    uint32 // of what was there
	mtime   int64  // of that, by which it is told from a later version
	isDir   bool
	to      string // its new name, or with removed the path of its history
	removed bool
}

// newFreeing returns the record for a rename that is about to be made.
func newFreeing(info safefs.Info, to string) freeing {
	return freeing{at: time.Now().UnixMicro(), mode: info.Mode, mtime: info.MTime, isDir: info.Kind == safefs.Dir, to: to}
}

// A span is the time that an upload has taken.
type span struct{ begun, ended time.Time }

// noteUpload keeps the recent upload that has begun first.
func (d *device) noteUpload(begun time.Time) {
	if now := time.Now(); begun.Before(d.lastSlow.begun) || now.Sub(d.lastSlow.ended) > saveTime {
		d.lastSlow = span{begun, now}
	}
}

// horizon returns the earliest freeing.at that can be a step of a save. An upload is no pause, however long it takes.
func (d *device) horizon() int64 {
	first := time.Now()
	if first.Sub(d.lastSlow.ended) <= saveTime {
		first = d.lastSlow.begun
	}
	for _, u := range d.uploads {
		if u.begun.Before(first) {
			first = u.begun
		}
	}
	return first.Add(-saveTime).UnixMicro()
}

// freedSince returns how the device has freed a path, by itself or with a renamed directory above it.
func (v *versions) freedSince(path string, since int64) (f freeing, ok bool) {
	if k := v.known[path]; k.isFreedSince(since) {
		return k.freed, true
	}
	for dir, _ := merkle.SplitPath(path); dir != ""; dir, _ = merkle.SplitPath(dir) {
		if f := v.known[dir].freed; f.at >= since && f.isDir && !f.removed {
			return freeing{at: f.at, to: f.to + path[len(dir):]}, true
		}
	}
	return f, false
}

// A former is what a device has recently taken from a name.
type former struct {
	safefs.Info        // it has at most a kind and a mode if file is ""
	file        string // where it is now, in the folder or its history; "": not found
	known       map[merkle.Hash]bool
}

// former follows the renames of what the device has taken from a path. It returns zero if that is nothing.
func (d *device) former(path string) (old former) {
	f, ok := d.versions.freedSince(path, d.horizon())
	if !ok {
		return old
	}
	if old.Mode = f.mode; f.isDir {
		old.Kind = safefs.Dir
		return old
	}
	old.known = map[merkle.Hash]bool{d.versions.known[path].content: true}
	file, info := d.locate(f, old.known)
	if f.mtime == 0 && f.mode == 0 { // it has left with its directory
		old.Info, old.file = info, file
	} else if old.Kind = safefs.File; info.Kind == safefs.File && info.MTime == f.mtime {
		old.UID, old.GID, old.Size, old.file = info.UID, info.GID, info.Size, file
	}
	return old
}

// locate returns what is at the place to which a freeing and those after it have led, or zero. It adds the contents to
// known that the device has had under the names on the way.
func (d *device) locate(f freeing, known map[merkle.Hash]bool) (file string, info safefs.Info) {
	for range maxRenames {
		known[d.versions.known[f.to].content] = true
		next, again := d.versions.freedSince(f.to, f.at)
		if f.removed || !again {
			break
		}
		f = next
	}
	if !f.removed {
		info, _ = d.statDisk(f.to) // it may be gone
		return f.to, info
	}
	for _, k := range d.History.KeptVersions(f.to, math.MaxInt) { // the newest first, which may be refused uploads
		if kept, err := d.Folder.Root.Lstat(k.File); err == nil && k.Time.UnixMicro() >= f.at {
			file, info = k.File, kept
		}
	}
	return file, info
}

// maxRenames is how many renames of a former file are followed.
const maxRenames = 16

// succeed makes a content the successor of the file that the device has taken from a free path, if there is one. The
// content gets the attributes of that file, which comes back as a conflict copy unless the device knows it.
func (d *device) succeed(c *content, path string) error {
	old := d.former(path)
	// Files that only change names, as when they are numbered again, replace nothing.
	if onlyMoves := old.file != "" && !folder.IsOurs(old.file) && !c.uploaded; old.Kind != safefs.File || onlyMoves || old.file == c.file {
		return nil
	}
	if err := d.prepareSwap(c, old.file, old.Info); err != nil || old.file == "" {
		return err
	}
	hash, err := d.hashAt(old.file, old.Size)
	if err != nil || hash == c.hash || old.known[hash] {
		return err
	}
	temp := d.Folder.TempName() + folder.Partial      // only a copy, which the next start may remove
	defer d.Folder.Root.Remove("upload.remove", temp) // unless it was placed
	if _, err := d.Folder.CopyFile(old.file, temp); err != nil {
		return err
	}
	var copyPath string
	err = d.change(path, safefs.File, "", func() (err error) {
		copyPath, err = d.Writer.AddCopy(temp, path, hash)
		return err
	})
	if err != nil {
		return err
	}
	d.logConflict(path, copyPath)
	d.versions.update(path, func(k *pathRecord) { k.content, k.wrote = hash, false }) // another try makes no second copy
	return d.flush(copyPath)
}

// dirMode returns the mode for a directory that the device puts at a path. It is no wider than that of the former one.
func (d *device) dirMode(path string, mode uint32) uint32 {
	if old := d.former(path); old.Kind == safefs.Dir {
		return mode & (old.Mode | ^uint32(0o077))
	}
	return mode
}
