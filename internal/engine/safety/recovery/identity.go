package recovery

import (
	"resonate/internal/engine/disk/fsclock"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/folder/samefile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file recognizes the files that the last run has moved. It uses their inodes, and their contents where inodes are
// not conclusive. recovery.go describes the whole.

// same reports whether info describes the file of a record.
func (r *run) same(was index.Disk, info safefs.Info) samefile.Match {
	return r.Folder.SameMoved(was, folder.DiskOf(info))
}

// resembles reports whether info describes the recorded file was. Where the inode is not conclusive, it is true for a
// directory, and for a file with the recorded size and mtime.
func (r *run) resembles(was index.Disk, info safefs.Info) bool {
	now := folder.DiskOf(info)
	return r.Folder.SameMoved(was, now).Or(was.Kind == merkle.Dir || samefile.Alike(was, now))
}

// isIncoming reports whether the file at name, which info describes, is the one that an intent was to put in place, and
// is unchanged.
func (r *run) isIncoming(i index.Intent, name string, info safefs.Info) bool {
	if i.Disk.Inode == 0 || !samefile.Alike(i.Disk, folder.DiskOf(info)) {
		return false
	}
	match := r.same(i.Disk, info)
	return match == samefile.Yes || match == samefile.Maybe && i.Entry != nil && r.holdsEntry(name, info, i.Entry)
}

// isDisplaced reports whether the file at name is the one that was at the path of an intent, and is unchanged since its
// record before. A write in the same clock tick as that record would not have changed the times, so the content is then
// compared too.
func (r *run) isDisplaced(i index.Intent, before index.Disk, name string) bool {
	info, err := r.root.Lstat(name)
	if err != nil || !folder.SameDisk(r.Folder.AfterMove(before, info), info) {
		return false
	}
	mayHideWrite := !i.Old.IsZero() && fsclock.Guess(info.CTime).Racy(before)
	return r.same(before, info) == samefile.Yes && !mayHideWrite || before.Kind != merkle.File || r.holdsOld(i, name)
}

// isRecorded reports whether the index has at path what an intent was to move or delete.
func (r *run) isRecorded(i index.Intent, path string) bool {
	d := r.Catalog.CurrentDisk(path)
	return r.Folder.SameMoved(d, i.Disk).Or(d.Inode == i.Disk.Inode || samefile.Alike(d, i.Disk))
}
