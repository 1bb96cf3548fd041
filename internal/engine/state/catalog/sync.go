package catalog

import (
	"iter"

	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// maxPostponed is how many groups in a row may be given up because a program has moved one of their files.
const maxPostponed = 2

// SyncFolder puts on the disk what the records of a group describe, the folder's generation, and what else this node
// has changed in the folder. Only the worker that commits may call it.
//
// A small group is synced path by path, so that it does not wait for the data of other programs. That misses a file
// which a program has just moved elsewhere. SyncFolder then returns ErrChanged: the next group will have the new path.
// If that keeps happening, or no group follows, it syncs the whole file system.
//
// Windows can do neither that, nor flush a file that a program keeps to itself. Such a file does not fail the commit.
// It is a user's, since incoming files were flushed before their rename, and package reread reads it after any unclean
// exit there.
func (cat *Catalog) SyncFolder(group []index.Change) error {
	inodes, err := cat.o.Root.SyncAndIdentify(func(yield func(string) bool) {
		if yield(folder.GenerationPath) {
			cat.changedPaths(group)(yield)
		}
	})
	if err != nil || inodes == nil || !cat.missedFile(group, inodes) {
		cat.postponed = 0
		return err
	}
	if cat.postponed < maxPostponed && cat.o.Loop.Context().Err() == nil {
		cat.postponed++
		return ErrChanged
	}
	if cat.postponed = 0; !safefs.HasSyncFS {
		return nil
	}
	return cat.o.Root.SyncFS()
}

// changedPaths is Paths without the directories that were only examined again.
func (cat *Catalog) changedPaths(group []index.Change) iter.Seq[string] {
	return func(yield func(string) bool) {
		for i, c := range group {
			if cat.isUnchangedDir(c) {
				continue
			}
			for path := range Paths(group[i : i+1]) {
				if !yield(path) {
					return
				}
			}
		}
	}
}

// isUnchangedDir reports whether c only notes that a directory was found as the index describes it.
func (cat *Catalog) isUnchangedDir(c index.Change) bool {
	if c.Record == nil || c.Record.Disk.Kind != merkle.Dir || c.Bundle != nil {
		return false
	}
	old, _, err := cat.index.Read(c.Path)
	if err != nil || old == nil {
		return false
	}
	disk := c.Record.Disk
	disk.ReadAt, disk.CTime = old.Disk.ReadAt, old.Disk.CTime
	return disk == old.Disk && c.Record.Hint == old.Hint && merkle.SameEntry(c.Record.Entry, old.Entry)
}

// missedFile reports whether a group records a file that was synced neither now, as one of inodes, nor before.
func (cat *Catalog) missedFile(group []index.Change, inodes map[string]uint64) bool {
	for path, disk := range recordedFiles(group) {
		if inodes[path] == disk.Inode {
			continue
		}
		old, _, err := cat.index.Read(path)
		if err != nil || old == nil || old.Disk.Inode != disk.Inode || old.Disk.Size != disk.Size || old.Disk.MTime != disk.MTime {
			return true
		}
	}
	return false
}

// recordedFiles returns the files whose contents the records of a group vouch for.
func recordedFiles(group []index.Change) iter.Seq2[string, index.Disk] {
	return func(yield func(string, index.Disk) bool) {
		own := make(map[string]bool, len(group)) // a record overrides a bundle
		for _, c := range group {
			for path := range c.Paths() {
				own[path] = true
			}
			if rec := c.Record; rec != nil && rec.Disk.Kind == merkle.File && rec.Disk.Inode != 0 && !yield(c.Path, rec.Disk) {
				return
			}
		}
		for _, c := range group {
			if c.Bundle == nil {
				continue
			}
			b, err := c.Bundle.Load()
			if err != nil { // the commit will fail for the same reason
				continue
			}
			for i, path := range b.Files.Paths(c.Path) {
				if !own[path] && !yield(path, b.Disk(i)) {
					return
				}
			}
		}
	}
}
