package replica

import (
	"maps"
	"slices"

	"resonate/merkle"
)

// What this disk cannot store follows a user's rename. If a directory's rename is published as one move, its shelved
// entries are part of that. This file covers the other cases. The deletion of a directory never deletes shelved
// entries: the user has not seen them. They keep the directory alive, and it comes back without the other files.

// shelvedIn returns the names of the shelved entries directly in a directory.
func (r *Replica) shelvedIn(dir string) (names []string) {
	for name, e := range r.tree.Children(dir) {
		if e.Live() && r.isShelved(merkle.Join(dir, name)) {
			names = append(names, name)
		}
	}
	return names
}

// noteRenamedDir notes that the directory at to has the inode of from, unless it seems to be a new one.
func (r *Replica) noteRenamedDir(from, to string) {
	if r.o.Mode == Receive || len(r.shelvedIn(from)) == 0 || !r.hasChildOf(from, to, merkle.Dir) {
		return
	}
	if r.renamedDirs == nil {
		r.renamedDirs = make(map[string]string)
	}
	r.renamedDirs[from] = to
}

// moveShelved moves the shelved entries of renamed directories whose new names were published as new directories. It
// takes no locks: the rename had them, and a peer's concurrent change of such an entry keeps its old name.
func (r *Replica) moveShelved() {
	if len(r.renamedDirs) == 0 {
		return
	}
	for _, from := range slices.Sorted(maps.Keys(r.renamedDirs)) {
		to := r.renamedDirs[from]
		if r.at(to).is(unpublished) {
			continue
		}
		delete(r.renamedDirs, from)
		if !r.tree.Get(to).IsDir() || r.catalog.CurrentDisk(to).Kind != merkle.Dir {
			continue
		}
		for _, name := range r.shelvedIn(from) {
			old, now := merkle.Join(from, name), merkle.Join(to, name)
			if !r.tree.Get(now).Live() && !r.tree.HasLive(now) && !r.ignoresPart(old, now, false) {
				r.commitMove(old, now, merkle.Token{})
			}
		}
	}
}
