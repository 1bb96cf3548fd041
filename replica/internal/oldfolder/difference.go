package oldfolder

import (
	"slices"

	"resonate/audit"
	"resonate/folder"
	"resonate/index"
	"resonate/internal/gitrepo"
	"resonate/internal/sqlitefile"
	"resonate/merkle"
	"resonate/replica/internal/journal"
)

// Difference gathers what Judge needs to know of have, which was found at path. have is nil for a deletion.
func (g *Guard) Difference(path string, have *merkle.Attributes, disk index.Disk) Difference {
	synced := g.Catalog.Tree.Get(path)
	d := Difference{Synced: synced, Have: have, Disk: disk, Newer: g.newer(path)}
	d.Own = synced != nil && synced.Version.Author == g.Folder.Marker.Node
	d.ByGit = IsGuess(g.Mismatch) && g.supersedesInGit(path)
	if have != nil {
		d.Created = g.isCreated(path, disk)
		if f, _ := gitrepo.Locate(path); f.Role == gitrepo.Ref && have.Kind == merkle.File {
			d.Hides = g.newer(merkle.Join(f.Dir, gitrepo.PackedRefsName))
		}
		d.Earlier = IsGuess(g.Mismatch) && !d.alike() && g.wasSynced(path, have)
		d.Obsolete = have.Kind == merkle.File && sqlitefile.IsJournal(path) && g.isUpdated(sqlitefile.DatabaseOf(path), have.MTime)
		d.Database = IsGuess(g.Mismatch) && have.Kind == merkle.File && sqlitefile.IsDatabase(g.Folder.Root.OpenFile, path)
		d.Logged = slices.ContainsFunc(sqlitefile.Journals(path), g.newer)
	} else if g.Lazy && synced.Live() && synced.Kind == merkle.File {
		dir, _ := merkle.SplitPath(path)
		d.MayLack = dir == "" || g.Folder.DiskAt(dir).Kind == merkle.Dir
	}
	return d
}

// supersedesInGit reports whether a change at path replaces something that a git repository has synced. A new loose ref
// does that to a packed one.
func (g *Guard) supersedesInGit(path string) bool {
	f, inGitDir := gitrepo.Locate(path)
	isSynced := func(path string) bool { return g.Catalog.Tree.Get(path).Live() }
	return inGitDir && (isSynced(path) || f.Role == gitrepo.Ref && isSynced(merkle.Join(f.Dir, gitrepo.PackedRefsName)))
}

// isUpdated reports whether the disk has the synced version of a file, and that is newer than both the copy and mtime.
func (g *Guard) isUpdated(path string, mtime int64) bool {
	e, recorded := g.Catalog.Tree.Get(path), g.Catalog.CurrentDisk(path)
	if !e.Live() || e.Kind != merkle.File || e.MTime <= mtime || !Postdates(g.Mismatch, e, recorded) {
		return false
	}
	info, err := g.Folder.Root.Lstat(path)
	return err == nil && folder.SameDisk(recorded, info)
}

// newer reports whether the synced version of a path, or of one below it, came after the copy was made.
func (g *Guard) newer(path string) bool {
	postdates := func(path string, e *merkle.Entry) bool {
		return e.Live() && Postdates(g.Mismatch, e, g.Catalog.CurrentDisk(path))
	}
	for below, e := range g.Catalog.Tree.All(path) {
		if postdates(below, e) {
			return true
		}
	}
	return postdates(path, g.Catalog.Tree.Get(path))
}

// isCreated reports whether what is at path was created since the path was recorded. Without a record, that is since
// the copy was made.
func (g *Guard) isCreated(path string, disk index.Disk) bool {
	recorded := g.Catalog.CurrentDisk(path)
	born, err := g.Folder.Root.Born(path)
	switch {
	case err != nil || born == 0:
		return disk.Inode != recorded.Inode
	case recorded.CTime > 0:
		return born > recorded.CTime
	}
	return born > g.Mismatch.AsOf
}

// An earlierVersions is what the audit log says that the folder has once had.
type earlierVersions struct {
	contents map[audit.ContentHash]bool // of files
	paths    map[string]bool            // of directories and symlinks
	unknown  bool                       // the log cannot be read
}

// wasSynced reports whether the folder may once have had have: a file under any name, anything else at this path.
func (g *Guard) wasSynced(path string, have *merkle.Attributes) bool {
	if g.earlier == nil {
		g.earlier = readEarlier(journal.Dir(g.Folder.State))
	}
	if have.Kind != merkle.File {
		return g.earlier.unknown || g.earlier.paths[path]
	}
	return g.earlier.unknown || g.earlier.contents[audit.ContentHash(have.Content[:])]
}

func readEarlier(dir string) *earlierVersions {
	v := &earlierVersions{contents: make(map[audit.ContentHash]bool), paths: make(map[string]bool)}
	_, err := audit.Read(dir, func(it audit.Item) error {
		switch {
		case it.Kind != audit.Published && it.Kind != audit.Applied && it.Kind != audit.Recovered:
		case it.What == merkle.File:
			v.contents[it.Content] = true
		case it.What != merkle.Tombstone:
			v.paths[it.Path] = true
		}
		return nil
	})
	v.unknown = err != nil
	return v
}
