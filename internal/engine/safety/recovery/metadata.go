package recovery

import (
	"bytes"
	"cmp"
	"slices"

	"resonate/internal/engine/disk/metadata"
	"resonate/internal/engine/disk/placer"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A change of metadata takes several system calls, and a crash may come between them. This file completes the change,
// without overwriting what a user has set since. recovery.go describes the whole.

var recoverLabels = metadata.Labels{
	Owner: "recover.owner", Xattrs: "recover.xattrs", Chmod: "recover.chmod", MTime: "recover.mtime",
}

// isHalfway reports whether info describes the file of an intent that changes only metadata, and its mode and mtime are
// each as before or as intended. Then no user has changed it since.
func (r *run) isHalfway(i index.Intent, info safefs.Info) bool {
	before := r.Catalog.CurrentDisk(i.Path)
	inode := cmp.Or(before.Inode, i.Disk.Inode) // recovery after a power loss records no inode
	sameFile := folder.KindOf(info.Kind) == i.Entry.Kind && info.Inode == inode && info.Size == before.Size
	mode := info.Mode == before.Mode || info.Mode|folder.Unlocked == i.Disk.Mode|folder.Unlocked
	mtime := info.MTime == before.MTime || r.Host.KeepsMTime(folder.DiskOf(info), i.Entry)
	return sameFile && mode && mtime
}

// finishMetadata sets the metadata of an intent that a crash may have interrupted, so that the half-done state does not
// look like a user's change. info describes the path, and mine is its entry in the index. It returns the new record. A
// value that a user has set since stays on disk, while the record gets the intended one, so that the scan finds the
// change.
func (r *run) finishMetadata(i index.Intent, info safefs.Info, mine *merkle.Entry) index.Disk {
	before := r.Catalog.CurrentDisk(i.Path)
	limited := metadata.LimitAgain(r.Folder, r.Catalog, i.Path, i.Entry, before)
	goal, disk := &merkle.Entry{Attributes: limited.Attributes}, i.Disk
	if disk.Mode, disk.MTime = info.Mode, info.MTime; goal.IsDir() {
		disk = folder.DiskOf(info)
	}
	attributes := false
	switch {
	case goal.Kind == merkle.Symlink:
	case merkle.SameEntry(mine, i.Entry): // the index has these attributes already
		disk = folder.WithAttributes(disk, before)
	case r.hasUsersXattrs(i, before):
		disk.XattrHash = merkle.XattrHash(goal.Xattrs)
	default:
		attributes = true
	}
	usersMode := goal.IsDir() && before.Kind == merkle.Dir && r.isUsersMode(info.Mode, before.Mode, goal, attributes)
	if usersMode {
		goal.Mode = info.Mode
	}
	if err := metadata.Put(r.Folder, recoverLabels, i.Path, goal, attributes, &disk); err != nil {
		r.Log.Debug("metadata cannot be set", "path", i.Path, "cause", err)
	}
	if usersMode {
		disk.Mode = r.Folder.ModeFor(&limited.Attributes)
	}
	limited.NoteIn(&disk)
	return disk
}

// inherit applies the default ACL of its directory to path, which has the version e. The last run has done that, or was
// about to. It returns disk, updated to match.
func (r *run) inherit(path string, e *merkle.Entry, disk index.Disk) index.Disk {
	disk, err := metadata.InheritAgain(r.Folder, r.Catalog, path, e, disk)
	if err != nil {
		r.Log.Warn("cannot give it its directory's default ACL", "path", path, "cause", err)
	}
	return disk
}

// hasUsersXattrs reports whether the path of an intent has extended attributes that are neither as recorded before nor
// among the intended ones.
func (r *run) hasUsersXattrs(i index.Intent, before index.Disk) bool {
	list, _, err := r.root.Xattrs(i.Path)
	if err != nil || before.Kind != i.Entry.Kind || merkle.XattrHash(folder.EntryXattrs(list)) == before.XattrHash {
		return false
	}
	return slices.ContainsFunc(list, func(x safefs.Xattr) bool {
		return !slices.ContainsFunc(i.Entry.Xattrs, func(w merkle.Xattr) bool { return w.Name == x.Name && bytes.Equal(w.Value, x.Value) })
	})
}

// isUsersMode reports whether a user has set the mode now on a directory whose mode was to change from before to that
// of goal. If attributes is true, the node itself may have made the directory writable for a moment to set them.
func (r *run) isUsersMode(now, before uint32, goal *merkle.Entry, attributes bool) bool {
	if now == before || metadata.HasMode(r.Folder, now, goal) {
		return false
	}
	return !attributes || !isModeOrWritable(now, before) && !isModeOrWritable(now, goal.Mode)
}

// isModeOrWritable reports whether got has the permissions of mode, or those that a node sets temporarily to write to a
// file or a directory with that mode.
func isModeOrWritable(got, mode uint32) bool {
	got, mode = got&0o777, mode&0o777
	return got == mode || got == mode|folder.Unlocked || got == mode|0o300
}

// RemakeDir recreates a directory with its synced mode and attributes, because any others would look like a user's
// change. It returns the new record, or zero if there is nothing to record.
func RemakeDir(f *folder.Folder, place placer.Direct, path string, before index.Disk, mine *merkle.Entry) (disk index.Disk, err error) {
	if err := place.AddDir("recover.mkdir", path, before.Mode); err != nil || !mine.IsDir() {
		return disk, err
	}
	info, err := f.Root.Lstat(path)
	if err != nil {
		return disk, err
	}
	disk = folder.DiskOf(info)
	err = f.PutAttributes(recoverLabels.Labels, path, mine, &disk)
	return disk, err
}
