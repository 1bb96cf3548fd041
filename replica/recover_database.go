package replica

import (
	"fmt"
	"maps"
	"slices"

	"resonate/internal/sqlitefile"
	"resonate/replica/internal/triage"
)

// While a database from a backup is held, this node and its peers have different versions of it. A journal that was
// written for one would corrupt the other. So no journal passes in either direction until the hold ends.

// heldDatabase returns the hold of the database that path is a journal of, if its content may come from a backup.
func (r *Replica) heldDatabase(path string) *heldChange {
	if !sqlitefile.IsJournal(path) {
		return nil
	}
	if h := r.at(sqlitefile.DatabaseOf(path)).held; h.ofCopy() && triage.IsNewFile(r.tree.Get(h.path), h.attrs) {
		return h
	}
	return nil
}

// isDatabaseUnjudged reports whether path is the journal of a database that may yet be held.
func (r *Replica) isDatabaseUnjudged(path string) bool {
	return r.backups.judging() && sqlitefile.IsJournal(path) &&
		(!r.catalog.Scanned() || r.at(sqlitefile.DatabaseOf(path)).is(beingRead))
}

// awaitedDatabase returns the database that the incoming versions of path have to wait for, or "".
func (r *Replica) awaitedDatabase(path string) string {
	if r.heldDatabase(path) == nil && !r.isDatabaseUnjudged(path) {
		return ""
	}
	return sqlitefile.DatabaseOf(path)
}

// undoLocalDatabase reverts the database that a journal waits for on a receive-only node, which waits for no user.
func (r *Replica) undoLocalDatabase(journal string) {
	switch h := r.heldDatabase(journal); {
	case !h.staysHeld():
	case r.tree.Get(h.path).Live():
		r.reinstate(h.path)
	default:
		r.dismiss(h.path)
	}
}

// holdJournals judges the changes of journals again that were found before their database was held.
func (r *Replica) holdJournals(database string) {
	for _, path := range sqlitefile.Journals(database) {
		if c := r.at(path).change; c != nil && r.heldDatabase(path) != nil {
			r.withhold(c)
		}
	}
}

// chooseJournals adds the held journals of databases to the paths that the user approves. It returns an error if a
// database would get a journal that was not written for it.
func (r *Replica) chooseJournals(chosen map[string]bool) error {
	for _, path := range slices.Sorted(maps.Keys(chosen)) {
		if db := r.heldDatabase(path); db != nil && !chosen[db.path] {
			return fmt.Errorf("%s is the journal of the held database %s: approve or revert the database", path, db.path)
		}
		for _, journal := range sqlitefile.Journals(path) {
			switch {
			case r.heldDatabase(journal) == nil:
			case r.hasPeersChange(journal):
				return fmt.Errorf("a peer has changed %s, which would corrupt the held database: copy the database and "+
					"its journal elsewhere if you need them, then run resonate held revert %s", journal, path)
			case r.at(journal).held != nil:
				chosen[journal] = true
			}
		}
	}
	return nil
}

// hasPeersChange reports whether a peer's version waits that writes or deletes the file at path.
func (r *Replica) hasPeersChange(path string) bool {
	synced := r.tree.Get(path)
	return slices.ContainsFunc(r.at(path).incoming, func(in *incoming) bool {
		known := synced != nil && synced.Version.Vector.Covers(in.theirs.Version.Vector)
		return !known && (in.theirs.Live() || synced.Live())
	})
}
