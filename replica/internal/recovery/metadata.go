package recovery

import (
	"slices"

	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
)

var recoverLabels = folder.Labels{Owner: "recover.owner", Xattrs: "recover.xattrs", Chmod: "recover.chmod"}

// finishMetadata completes an interrupted change of mode and mtime, so that it does not look like a user's. What a user
// has set since stays.
func (r *run) finishMetadata(i index.Intent, info beneath.Info, before index.Disk) beneath.Info {
	applied := r.Folder.AppliedMode()
	mode := i.Entry.Mode & applied
	mine := r.tree.Get(i.Path)
	switch {
	case mine != nil && i.Entry.Version.Vector.Compare(mine.Version.Vector) == merkle.Before: // done long ago
		return info
	case i.Entry.Kind != folder.KindOf(info.Kind):
		return info
	case i.Entry.Kind == merkle.Dir: // it is created in place, and gets its mode afterwards
		if info.Mode&applied == mode || (before.Kind == merkle.Dir && info.Mode != before.Mode) {
			return info
		}
	case info.Inode != before.Inode || info.Size != before.Size || (info.Mode != before.Mode && info.Mode|folder.Unlocked != i.Disk.Mode|folder.Unlocked) ||
		(info.MTime != before.MTime && info.MTime != i.Disk.MTime):
		return info
	}
	var err error
	if i.Entry.Kind != merkle.Symlink && info.Mode&applied != mode {
		err = r.root.Chmod("recover.chmod", i.Path, mode)
	}
	if i.Entry.Kind != merkle.Dir && info.MTime != i.Disk.MTime && err == nil {
		err = r.root.SetMTime("recover.mtime", i.Path, i.Disk.MTime)
	}
	if now, statErr := r.root.Lstat(i.Path); err == nil && statErr == nil {
		return now
	}
	return info
}

// recoverAttributes finishes setting the attributes of an intent that a crash interrupted, and notes the result in
// disk. mine is the synced entry in the index. Attributes that a user has set since stay, and are later found as a
// change.
func (r *run) recoverAttributes(i index.Intent, mine *merkle.Entry, disk *index.Disk) {
	before := r.Catalog.CurrentDisk(i.Path)
	switch {
	case i.Temp != "" && !i.Entry.IsDir() || i.Entry.Kind == merkle.Symlink: // it arrived with them
		return
	case mine != nil && mine.Hash() == i.Entry.Hash(): // it was all done
		*disk = folder.WithAttributes(*disk, before)
		return
	}
	list, _, err := r.root.Xattrs(i.Path)
	if err != nil {
		return
	}
	wanted := func(x beneath.Xattr) bool {
		return slices.ContainsFunc(i.Entry.Xattrs, func(w merkle.Xattr) bool {
			return w.Name == x.Name && string(w.Value) == string(x.Value)
		})
	}
	foreign := slices.ContainsFunc(list, func(x beneath.Xattr) bool { return !wanted(x) })
	if before.Kind == i.Entry.Kind && foreign && merkle.XattrHash(folder.EntryXattrs(list)) != before.XattrHash {
		disk.XattrHash = merkle.XattrHash(i.Entry.Xattrs)
		return
	}
	mode, goal := disk.Mode, &merkle.Entry{Attributes: i.Entry.Attributes}
	now := r.Folder.DiskAt(i.Path).Mode
	if before.Kind == goal.Kind && !isModeOrWritable(now, before.Mode) && !isModeOrWritable(now, goal.Mode) {
		goal.Mode = now // a user has set it
	}
	if err := r.Folder.PutAttributes(recoverLabels, i.Path, goal, disk); err != nil {
		r.Log.Debug("attributes cannot be set", "path", i.Path, "cause", err)
	}
	disk.Mode = mode
}

// isModeOrWritable reports whether got has the permissions of mode, or those that a node sets temporarily to write to a
// file or a directory with that mode.
func isModeOrWritable(got, mode uint32) bool {
	got, mode = got&0o777, mode&0o777
	return got == mode || got == mode|folder.Unlocked || got == mode|0o300
}

// RemakeDir makes a directory again as it was synced: one with other attributes would look like a user's. It returns
// what to record, or zero.
func RemakeDir(f *folder.Folder, path string, before index.Disk, mine *merkle.Entry) (disk index.Disk, err error) {
	if err := f.Root.Mkdir("recover.mkdir", path, before.Mode); err != nil || !mine.IsDir() {
		return disk, err
	}
	info, err := f.Root.Lstat(path)
	if err != nil {
		return disk, err
	}
	disk = folder.DiskOf(info)
	err = f.PutAttributes(recoverLabels, path, mine, &disk)
	return disk, err
}
