package backupguard

import (
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file collects the facts about one path that Judge (judge.go) decides on.

// Difference collects the facts for Judge about a path. have and disk describe what was found there, and have is nil
// for a deletion.
func (g *Guard) Difference(path string, have *merkle.Attributes, disk index.Disk) Difference {
	synced := g.Catalog.Tree.Get(path)
	d := Difference{Synced: synced, Have: have, Disk: disk, Newer: g.newer(path), Withdrawn: g.withdrawn[path]}
	if have != nil {
		d.Created = g.isCreated(path, disk)
		if u, role := appfiles.Of(path, appfiles.ByName); role == appfiles.Journal && have.Kind == merkle.File {
			d.Obsolete = g.isUpdated(u.Root, have.MTime) && appfiles.IsDatabase(g.Folder.Root.OpenFile)(u.Root)
		}
	} else if g.Lazy && synced.Live() && synced.Kind == merkle.File {
		dir, _ := merkle.SplitPath(path)
		d.MayLack = dir == "" || g.Folder.DiskAt(dir).Kind == merkle.Dir
	}
	return d
}

// isUpdated reports whether the disk has the synced version of a file, and that is newer than both the restored backup
// and mtime.
func (g *Guard) isUpdated(path string, mtime int64) bool {
	e, recorded := g.Catalog.Tree.Get(path), g.Catalog.CurrentDisk(path)
	if !e.Live() || e.Kind != merkle.File || e.MTime <= mtime || !postdates(g.Mismatch, e, recorded) {
		return false
	}
	info, err := g.Folder.Root.Lstat(path)
	return err == nil && folder.SameDisk(recorded, info)
}

// newer reports whether the synced version of a path, or of one below it, came after the restored backup was made.
func (g *Guard) newer(path string) bool {
	postdates := func(path string, e *merkle.Entry) bool {
		return e.Live() && postdates(g.Mismatch, e, g.Catalog.CurrentDisk(path))
	}
	for below, e := range g.Catalog.Tree.All(path) {
		if postdates(below, e) {
			return true
		}
	}
	return postdates(path, g.Catalog.Tree.Get(path))
}

// isCreated reports whether the file at path was created after the path was recorded, or, without a record, after the
// restored backup was made. Where the disk has no creation times, it compares the inodes.
func (g *Guard) isCreated(path string, disk index.Disk) bool {
	recorded := g.Catalog.CurrentDisk(path)
	born, err := g.Folder.Root.BirthTime(path)
	switch {
	case err != nil || born == 0:
		return disk.Inode != recorded.Inode
	case recorded.CTime > 0:
		return born > recorded.CTime
	}
	return born > g.Mismatch.AsOf
}
