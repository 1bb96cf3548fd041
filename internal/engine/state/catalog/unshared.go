package catalog

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// A path is *unheard* if this node has made all its versions, and no peer or store was shown any of them. If it becomes
// ignored, its entry is withdrawn from the tree, and it is as if it had been ignored from the start. An entry that was
// heard of stays, since its absence would differ from the peers' trees for ever.

// A withdrawal is the search for the entries to withdraw.
type withdrawal struct {
	*Catalog
	heard merkle.Stamp // the last stamp of this node that another one may know
	notes *reconcile.MoveNotes
	paths map[string]bool
}

// Withdrawable returns the ignored, unheard paths below some directories, with their former names and the notes that
// name them. A directory comes after its contents.
func (cat *Catalog) Withdrawable(dirs []string, heard merkle.Stamp, notes *reconcile.MoveNotes) []string {
	w := withdrawal{cat, heard, notes, make(map[string]bool)}
	staying := make(map[appfiles.Unit]bool) // they have other changes, which may depend on their data
	for _, dir := range dirs {
		for path, e := range cat.Tree.All(dir) {
			switch {
			case e.Version.Vector.Of(cat.o.Self) <= heard || reconcile.IsNotePath(path):
			case !w.isIgnored(path, e):
				if u, _ := appfiles.InRepository(path); u.Kind == appfiles.Git {
					staying[u] = true
				}
			case w.isUnheard(path):
				w.add(path)
			default:
				staying[appfiles.Named(path)] = true
			}
		}
	}
	if len(w.paths) == 0 {
		return nil
	}
	for n := range notes.All() {
		if w.isOfUnheard(n) && (w.paths[n.From] || w.paths[n.To]) {
			w.paths[n.Path] = true
		}
	}
	paths := slices.Sorted(maps.Keys(w.paths))
	slices.Reverse(paths)
	return slices.DeleteFunc(paths, func(path string) bool {
		u, role := appfiles.Of(path, appfiles.ByName)
		mayBeNeeded := role != appfiles.Other || strings.HasPrefix(path, u.Root+"/objects/") // a pack may have any name
		w.paths[path] = !(staying[u] && mayBeNeeded) && !w.keepsLiveIn(path)
		return !w.paths[path]
	})
}

// isIgnored reports whether the rules ignore an entry. A tombstone does not say whether it was a directory.
func (w withdrawal) isIgnored(path string, e *merkle.Entry) bool {
	return w.o.Rules.Ignored(path, e.IsDir()) || !e.Live() && w.o.Rules.Ignored(path, true)
}

// isUnheard reports whether a path is unheard under all the names that it has had.
func (w withdrawal) isUnheard(path string) bool {
	for name := range w.names(path) {
		if e := w.Tree.Get(name); e != nil {
			if first, _ := w.firstStamp(name, e); first <= w.heard || len(e.Version.Vector) > 1 {
				return false
			}
		}
	}
	return true
}

// add adds a path, and the tombstones of its former names.
func (w withdrawal) add(path string) {
	for name := range w.names(path) {
		if name == path || w.Tree.Kind(name) == merkle.Tombstone {
			w.paths[name] = true
		}
	}
}

// names yields a path, and those from which the notes say that it was moved.
func (w withdrawal) names(path string) iter.Seq[string] {
	return func(yield func(string) bool) {
		followed := make(map[string]bool) // each note once: moves may form a cycle
		for names := []string{path}; len(names) > 0 && yield(names[0]); names = names[1:] {
			for n := range w.notes.ToAbove(names[0]) {
				if !followed[n.Path] {
					followed[n.Path], names = true, append(names, n.From+names[0][len(n.To):])
				}
			}
		}
	}
}

// isOfUnheard reports whether a note is that of an unheard move of an unheard path. No peer has anything to move.
func (w withdrawal) isOfUnheard(n *reconcile.MoveNote) bool {
	return n.By.Node == w.o.Self && n.By.Stamp > w.heard && w.isUnheard(n.From)
}

// keepsLiveIn reports whether a directory has a live entry that stays.
func (w withdrawal) keepsLiveIn(dir string) bool {
	for name, e := range w.Tree.Children(dir) {
		if path := merkle.Join(dir, name); !w.paths[path] && (e.Live() || w.Tree.HasLive(path)) {
			return true
		}
	}
	return false
}

// LoadLifetimes reads what Withdrawable needs from a state directory, for a catalog that has no index.
func (cat *Catalog) LoadLifetimes(state string) {
	cat.lifetimes.load(state)
}
