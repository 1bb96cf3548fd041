package replica

import (
	"maps"
	"slices"

	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// SQLite's shared-memory file (NAME-shm) is never synced. It can still have an entry in the tree, if it was found
// before its database or by an earlier release. Since the path is ignored, no scan would ever delete that entry. So
// this file publishes its deletion, and leaves the file alone. The entry's author does that, and so does a node that
// deletes the database.

// sharedMemoryEntries has the paths of shared-memory files whose entries may have to be deleted.
type sharedMemoryEntries map[string]bool

// note is called with each ignored path that a scan meets, and remembers it if it is named like SQLite's shared-memory
// file.
func (s *sharedMemoryEntries) note(path string) {
	if !appfiles.NamesSharedMemory(path) {
		return
	}
	if *s == nil {
		*s = make(sharedMemoryEntries)
	}
	(*s)[path] = true
}

// retire publishes the deletion of the entries of SQLite's shared-memory files that this node has made, or whose
// database it has deleted.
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
		if op, err := ld.begin(merkle.Token{}); err == nil { // after a failure, the next scan notes it again
			ld.dropDisk(path)
			op.commit(newVersion{path: path, entry: op.deletion(e)})
		}
	}
}

// isOrphanedSharedMemory reports whether path has the entry of a shared-memory file that has left this disk together
// with its database. Both files are gone, so only their names and sizes can identify them.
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
	// The deletion of a file that was synced here is an ordinary one.
	wasIgnored := rec == nil || rec.Ignored || rec.Disk().Kind == 0
	return wasHere && wasIgnored && ld.folder.DiskAt(database).Kind == 0 && ld.folder.DiskAt(path).Kind == 0
}
