package replica

import (
	"maps"
	"slices"

	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// The shared memory of a database is ignored, and would keep an entry for ever. It has one if it was found before its
// database, or by an earlier release. The author of that entry deletes it from the tree, and leaves the file alone. So
// does a node that deletes the database.

// sharedMemoryEntries has the paths of such entries.
type sharedMemoryEntries map[string]bool

// note is called with each ignored path that a scan meets.
func (s *sharedMemoryEntries) note(path string) {
	if !appfiles.NamesSharedMemory(path) {
		return
	}
	if *s == nil {
		*s = make(sharedMemoryEntries)
	}
	(*s)[path] = true
}

// retire deletes the noted entries that this node has made, or whose database it has deleted.
func (s sharedMemoryEntries) retire(ld *ledger) {
	if len(s) == 0 || !ld.catalog.Scanned() || ld.review.Open() {
		return
	}
	for _, path := range slices.Sorted(maps.Keys(s)) {
		delete(s, path)
		e := ld.tree.Get(path)
		isOwn := e.Live() && e.Kind == merkle.File && e.Version.Author == ld.self
		if ld.o.Mode == Receive || !(isOwn && appfiles.IsSharedMemory(ld.root.OpenFile, path) || isOrphanedSharedMemory(ld, path)) {
			continue
		}
		if op, err := ld.begin(merkle.Token{}); err == nil { // else the next scan notes it again
			ld.dropDisk(path)
			op.commit(newVersion{path: path, entry: op.deletion(e)})
		}
	}
}

// isOrphanedSharedMemory reports whether a path has the entry of shared memory, and has left this disk with its
// database. Only the sizes are left to tell by.
func isOrphanedSharedMemory(ld *ledger, path string) bool {
	if !appfiles.NamesSharedMemory(path) {
		return false
	}
	database := appfiles.Named(path).Root
	e, db := ld.tree.Get(path), ld.tree.Get(database)
	if !e.Live() || !appfiles.IsSharedMemorySize(e.Size) || db == nil {
		return false
	}
	wasHere := !db.Live() && db.Version.Author == ld.self || appfiles.IsDatabaseSize(ld.catalog.CurrentDisk(database).Size)
	rec := ld.catalog.Record(path)
	wasIgnored := rec == nil || rec.Ignored || rec.Disk().Kind == 0 // else its deletion is an ordinary one
	return wasHere && wasIgnored && ld.folder.DiskAt(database).Kind == 0 && ld.folder.DiskAt(path).Kind == 0
}
