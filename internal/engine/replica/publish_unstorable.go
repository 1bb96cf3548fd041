package replica

import (
	"maps"
	"slices"

	"resonate/merkle"
)

// An unstorable entry is in the tree, but not on this disk, which refuses its name or takes it for another name. When
// the user renames its directory, the entry should follow. It does so by itself if the rename is published as a move,
// and this file handles the other renames.
//
// Deleting a directory never deletes its unstorable entries, because the user has not seen them. They keep the
// directory alive, so it comes back without its other files.

// unstorableIn returns the names of the entries directly in dir that are in the tree, but that this disk cannot store.
func (pb *publisher) unstorableIn(dir string) (names []string) {
	for name, e := range pb.tree.Children(dir) {
		if e.Live() && pb.isUnstorable(merkle.Join(dir, name)) {
			names = append(names, name)
		}
	}
	return names
}

// noteRenamedDir records the rename of a directory with entries that this disk cannot store, so that moveUnstorable
// lets them follow. A directory that has none of the former children is taken for a new one that has reused the inode.
func (pb *publisher) noteRenamedDir(from, to string) {
	if pb.o.Mode == Receive || len(pb.unstorableIn(from)) == 0 || !pb.scanner.hasChildOf(from, to, merkle.Dir) {
		return
	}
	if pb.renamedDirs == nil {
		pb.renamedDirs = make(map[string]string)
	}
	pb.renamedDirs[from] = to
}

// moveUnstorable moves the entries that this disk cannot store to the new name of their renamed directory, once that
// name is published. It takes no locks, because the rename has had them. A peer's concurrent change of one of these
// entries keeps the old name.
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
