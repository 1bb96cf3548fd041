package replica

import (
	"maps"
	"slices"

	"resonate/merkle"
)

// What this disk cannot store follows a user's rename. If a directory's rename is published as one move, its unstorable
// entries are part of that. This file covers the other cases. The deletion of a directory never deletes unstorable
// entries: the user has not seen them. They keep the directory alive, and it comes back without the other files.

// unstorableIn returns the names of the unstorable entries directly in a directory.
func (pb *publisher) unstorableIn(dir string) (names []string) {
	for name, e := range pb.tree.Children(dir) {
		if e.Live() && pb.isUnstorable(merkle.Join(dir, name)) {
			names = append(names, name)
		}
	}
	return names
}

// noteRenamedDir notes that the directory at to has the inode of from, unless it seems to be a new one.
func (pb *publisher) noteRenamedDir(from, to string) {
	if pb.o.Mode == Receive || len(pb.unstorableIn(from)) == 0 || !pb.scanner.hasChildOf(from, to, merkle.Dir) {
		return
	}
	if pb.renamedDirs == nil {
		pb.renamedDirs = make(map[string]string)
	}
	pb.renamedDirs[from] = to
}

// moveUnstorable moves the unstorable entries of renamed directories whose new names were published as new directories.
// It takes no locks: the rename had them, and a peer's concurrent change of such an entry keeps its old name.
func (pb *publisher) moveUnstorable() {
	if len(pb.renamedDirs) == 0 {
		return
	}
	for _, from := range slices.Sorted(maps.Keys(pb.renamedDirs)) {
		to := pb.renamedDirs[from]
		if pb.at(to).is(unpublished) {
			continue
		}
		delete(pb.renamedDirs, from)
		if !pb.tree.Get(to).IsDir() || pb.catalog.CurrentDisk(to).Kind != merkle.Dir {
			continue
		}
		for _, name := range pb.unstorableIn(from) {
			old, now := merkle.Join(from, name), merkle.Join(to, name)
			if !pb.tree.Get(now).Live() && !pb.tree.HasLive(now) && !pb.scanner.ignoresPart(old, now, false) {
				pb.commitMove(old, now, merkle.Token{})
			}
		}
	}
}
