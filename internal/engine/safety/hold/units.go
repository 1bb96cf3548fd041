package hold

import (
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file extends the hold of one file to the other files of its git repository or database.

// Units extends the hold of one file to its whole repository or database. While one of its files may come from a
// backup, this node and its peers have different states of the unit, and a change made for one state would corrupt the
// other. So no change passes in either direction, except new git objects, which replace nothing.
type Units struct {
	Folder *folder.Folder
	Tree   *merkle.Tree
	// At returns the hold of a path or the zero Hold, and what is on the disk there: nil for a deletion.
	At func(path string) (Hold, *merkle.Attributes)
	// Any reports whether anything is held.
	Any func() bool

	repositories map[appfiles.Unit]map[string]bool // the synced files that are or were held as from a backup
}

// Note is called with each path that gets a hold.
func (x *Units) Note(path string, h Hold) {
	u, _ := appfiles.InRepository(path)
	if u.Kind != appfiles.Git || !h.Is(OldCopy) || !x.Tree.Get(path).Live() {
		return
	}
	if x.repositories == nil {
		x.repositories = make(map[appfiles.Unit]map[string]bool)
	}
	if x.repositories[u] == nil {
		x.repositories[u] = make(map[string]bool)
	}
	x.repositories[u][path] = true
}

// Of returns the repository or database that path belongs to, and its role there. A synced file that is missing is
// assumed to have been a database.
func (x *Units) Of(path string) (appfiles.Unit, appfiles.Role) {
	return appfiles.Of(path, func(path string) bool {
		return appfiles.IsDatabase(x.Folder.Root.OpenFile)(path) || x.Tree.Get(path).Live() && x.Folder.DiskAt(path).Kind == 0
	})
}

// Binds returns the hold of a file, and whether it extends to the rest of its unit. It does if the file has another
// content than the peers have. The hold of a journal that the peers lack does not, because that journal is removed
// before its database is replaced.
func (x *Units) Binds(path string) (h Hold, ok bool) {
	h, have := x.At(path)
	if !h.Is(OldCopy|Burst) && h.Reason != index.HeldLocal {
		return h, false
	}
	u, role := x.Of(path)
	synced := x.Tree.Get(path)
	switch u.Kind {
	case appfiles.Git:
		return h, h.Is(OldCopy) && reconcile.Destroys(synced, have)
	case appfiles.SQLite:
		return h, reconcile.Destroys(synced, have) || role == appfiles.Data && !synced.Live()
	}
	return h, false
}

// partner returns a file that programs read together with path, such as its journal, and whose hold extends to its
// whole unit and satisfies match. It returns "" if there is none.
func (x *Units) partner(path string, match func(Hold) bool) (string, Hold) {
	for _, other := range appfiles.ReadWith(path) {
		if h, ok := x.Binds(other); ok && match(h) {
			return other, h
		}
	}
	return "", Hold{}
}

// member returns another file of the git repository that contains path, whose hold extends to the whole repository and
// satisfies match. It returns "" if there is none.
func (x *Units) member(path string, match func(Hold) bool) (string, Hold) {
	u, _ := appfiles.InRepository(path)
	for other := range x.repositories[u] {
		h, ok := x.Binds(other)
		if ok && other != path && match(h) {
			return other, h
		}
		if h.Reason == 0 {
			delete(x.repositories[u], other)
		}
	}
	return "", Hold{}
}

func anyHold(Hold) bool { return true }

// Joins returns the hold that a local change of path inherits from its unit, or the zero Hold. In a repository that is
// being reverted, only the changes that could lose commits inherit it: deletions, and a ref that hides a packed one.
func (x *Units) Joins(path string, deleted bool) Hold {
	other, h := x.partner(path, anyHold)
	switch {
	case other != "":
	case deleted:
		_, h = x.member(path, anyHold)
	case !appfiles.IsObject(path):
		_, h = x.member(path, Hold.NeedsUser)
	}
	return Hold{Reason: h.Reason}
}

// Below returns the hold that the deletion of a directory inherits from a held file in it, or the zero Hold. The peers
// still have that file, and would create the directory again.
func (x *Units) Below(dir string) Hold {
	for path, e := range x.Tree.All(dir) {
		if h, _ := x.At(path); e.Live() && h.NeedsUser() {
			return Hold{Reason: h.Reason}
		}
	}
	return Hold{}
}

// Awaited returns the held file that an incoming version of path has to wait for, or "".
func (x *Units) Awaited(path string, deleted bool) (other string) {
	if _, role := appfiles.Of(path, appfiles.ByName); role == appfiles.Journal { // even a synced journal may not fit
		other, _ = x.partner(path, anyHold)
		return other
	}
	if h, _ := x.At(path); h.Reverting || appfiles.IsObject(path) && !deleted {
		return ""
	}
	if other, _ = x.partner(path, Hold.NeedsUser); other == "" {
		other, _ = x.member(path, Hold.NeedsUser)
	}
	return other
}

// Complete adds to chosen the other held files of the same units, so that a unit is approved or reverted as a whole.
// held lists all held paths. It leaves out the files of a repository that are being reverted, because the user has not
// asked to delete the peers' newer objects.
func (x *Units) Complete(chosen map[string]bool, held []string) {
	units := make(map[appfiles.Unit]bool)
	for path := range chosen {
		u, _ := appfiles.Of(path, appfiles.ByName)
		units[u] = true
	}
	for _, path := range held {
		if u, _ := appfiles.Of(path, appfiles.ByName); chosen[path] || !units[u] {
			continue
		}
		h, _ := x.At(path)
		if u, _ := x.Of(path); u.Kind == appfiles.SQLite || u.Kind == appfiles.Git && !h.Reverting {
			chosen[path] = true
		}
	}
}
