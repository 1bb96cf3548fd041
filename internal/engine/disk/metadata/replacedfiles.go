package metadata

import (
	"maps"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/folder/samefile"
	"resonate/merkle"
)

// What a disk cannot store of a file is only in the file's entry. An editor that saves under another name and renames,
// and a rename that is published as a deletion and a creation, would lose it. So Rules remembers such an entry for a
// while after its file has left the path, and Complete passes it on to the file's successor.

// SaveTime is how long a save may leave a name free. Windows passes on a file's creation time for as long.
const SaveTime = 15 * time.Second

// A replacedFile is a file or directory that has left its path.
type replacedFile struct {
	path  string
	entry *merkle.Entry
	disk  index.Disk
	left  time.Time
}

// replacedFiles has them by their inode, by the path that they have left, and the files by their fingerprint.
type replacedFiles struct {
	byInode       map[uint64]*replacedFile
	byPath        map[string]*replacedFile
	byFingerprint map[fingerprint]*replacedFile
}

// A fingerprint is what the rename of a directory keeps of a file in it, on a disk with new inode numbers at each
// mount.
type fingerprint struct {
	name string
	samefile.Fingerprint
}

func fingerprintOf(path string, d index.Disk) fingerprint {
	_, name := merkle.SplitPath(path)
	return fingerprint{name, samefile.FingerprintOf(d)}
}

// isPartial reports whether the entry e has permissions or attributes that the disk, with the record d, has not stored.
func isPartial(d index.Disk, e *merkle.Entry) bool {
	if !e.Live() || d.Kind != e.Kind || e.Kind == merkle.Symlink {
		return false
	}
	return d.Refused != "" || (d.Mode^e.Mode)&everywhere != 0
}

// Left notes that the recorded file or directory is no longer at path.
func (r *Rules) Left(path string, now time.Time) {
	e, d := r.Catalog.Tree.Get(path), r.Catalog.CurrentDisk(path)
	if !isPartial(d, e) {
		if e.Live() && d.Kind == merkle.File && d.MTime != e.MTime && r.Folder.DatesArrivals.Load() {
			r.addFormer(path, e, d, now) // it keeps its synced date under another name
		}
		return
	}
	f := r.addFormer(path, e, d, now)
	r.formers.byPath[path] = f
	if d.Kind == merkle.File {
		r.formers.byFingerprint[fingerprintOf(path, d)] = f
	}
}

// Restored notes that the file or directory at path has just been restored, and had attrs before.
func (r *Rules) Restored(path string, attrs merkle.Attributes, now time.Time) {
	info, err := r.Folder.Root.Lstat(path)
	if err != nil {
		return // it is gone again
	}
	d := folder.DiskOf(info)
	for _, x := range attrs.Xattrs {
		d.Refused += x.Name + "\x00"
	}
	r.addFormer(path, &merkle.Entry{Attributes: attrs}, d, now)
}

// RestoredMode is Restored for a disk with modes. The file in the history has lacked what was withheld from its
// version, whose mode is given.
func (r *Rules) RestoredMode(path string, mode uint32) {
	if f := r.formers.byInode[r.Folder.DiskAt(path).Inode]; f != nil && f.path == path {
		f.entry.Mode |= mode & 0o077
		setWithheld(&f.disk, f.entry.Mode&^f.disk.Mode)
	}
}

// addFormer remembers an entry by the inode of its record.
func (r *Rules) addFormer(path string, e *merkle.Entry, d index.Disk, now time.Time) *replacedFile {
	if r.formers.byPath == nil {
		r.formers = replacedFiles{make(map[uint64]*replacedFile), make(map[string]*replacedFile), make(map[fingerprint]*replacedFile)}
	}
	f := &replacedFile{path, e, d, now}
	r.formers.byInode[d.Inode] = f
	return f
}

// Inherits reports whether a new file at path may be the successor of one that has left.
func (r *Rules) Inherits(path string, d index.Disk) bool {
	return r.formers.byPath[path] != nil || r.formers.byInode[d.Inode] != nil || r.formers.byFingerprint[fingerprintOf(path, d)] != nil
}

// ReplacesFormer reports whether a file that is renamed to path takes the place of another that has just left, and has
// nothing to pass on itself. Such a rename is a save.
func (r *Rules) ReplacesFormer(path string, inode uint64) bool {
	f := r.formers.byPath[path]
	return f != nil && f.disk.Kind == merkle.File && r.formers.byInode[inode] == nil
}

// ForgetReplaced drops what has left long enough ago. Call it when no local change is pending.
func (r *Rules) ForgetReplaced(now time.Time) {
	maps.DeleteFunc(r.formers.byInode, func(_ uint64, f *replacedFile) bool { return now.Sub(f.left) > SaveTime })
	maps.DeleteFunc(r.formers.byPath, func(_ string, f *replacedFile) bool { return now.Sub(f.left) > SaveTime })
	maps.DeleteFunc(r.formers.byFingerprint, func(_ fingerprint, f *replacedFile) bool { return now.Sub(f.left) > SaveTime })
	if len(r.formers.byInode)+len(r.formers.byPath) == 0 {
		r.formers = replacedFiles{}
	}
}

// predecessor returns the entry and the record that a file found at path continues: its own from another path, the
// synced ones, or those of the file that has just left this path. The entry is nil if there is none.
func (r *Rules) predecessor(path string, found *merkle.Attributes, disk index.Disk) (*merkle.Entry, index.Disk) {
	mine, have := r.Catalog.Tree.Get(path), r.Catalog.CurrentDisk(path)
	moved, match := r.formers.byInode[disk.Inode], samefile.No
	if moved != nil && have.Inode != disk.Inode {
		match = r.Folder.Same(moved.disk, path, disk)
	}
	if match == samefile.Yes || match == samefile.Maybe && r.resembles(moved, path, found) {
		return moved.entry, moved.disk
	}
	if mine.Live() {
		return mine, have
	}
	if f := r.formers.byPath[path]; f != nil && f.disk.Kind == merkle.File {
		return f.entry, f.disk
	}
	if f := r.formers.byFingerprint[fingerprintOf(path, disk)]; f != nil && found.Kind == merkle.File && found.Content == f.entry.Content {
		return f.entry, f.disk
	}
	if match == samefile.Maybe && r.mayPassMode(moved) {
		return moved.modeOnly(found.Owner)
	}
	return nil, have
}

// mayPassMode reports whether f is gone, and has a mode that the disk lacks. A private file must stay private if it is
// renamed and edited at once.
func (r *Rules) mayPassMode(f *replacedFile) bool {
	return (f.disk.Mode^f.entry.Mode)&everywhere != 0 && r.isGone(f)
}

// isGone reports whether nothing is at the path of f. Otherwise its inode proves little: some disks have new inode
// numbers at each mount.
func (r *Rules) isGone(f *replacedFile) bool {
	_, err := r.Folder.Root.Lstat(f.path)
	return err != nil
}

// modeOnly returns an entry and a record with what does no harm to another file: the mode of f, without more permission
// to write than the disk has shown.
func (f *replacedFile) modeOnly(owner string) (*merkle.Entry, index.Disk) {
	mode := f.entry.Mode & 0o777 &^ (0o022 &^ f.disk.Mode)
	return &merkle.Entry{Kind: f.entry.Kind, Mode: mode, Owner: owner}, index.Disk{Kind: f.disk.Kind, Mode: f.disk.Mode}
}

// resembles reports whether what was found at path has the content or the name of f.
func (r *Rules) resembles(f *replacedFile, path string, found *merkle.Attributes) bool {
	if found.Kind == merkle.File && found.Content == f.entry.Content {
		return true
	}
	_, name := merkle.SplitPath(path)
	_, formerName := merkle.SplitPath(f.path)
	return path == f.path || name == formerName && r.isGone(f)
}
