package replica

import (
	"fmt"
	"maps"
	"slices"

	"resonate/internal/files/unit"
)

// A repository or a database is held as a whole: see hold.Units.

// holdUnits holds the waiting changes that were found before another file of their unit was held.
func (r *Replica) holdUnits() {
	rules := r.triage()
	for before := 0; before != r.paths.count(onHold); { // one that joins may make others join
		before = r.paths.count(onHold)
		for _, c := range r.paths.changes() {
			if h := rules.Joins(r.forTriage(c)); h.Reason != 0 && c.provisional == nil {
				r.holdChange(c, h)
			}
		}
	}
}

// undoLocalDatabase reverts the database that a journal waits for on a receive-only node, which waits for no user.
func (r *Replica) undoLocalDatabase(journal string) {
	if database := r.heldUnits.Awaited(journal, false); r.at(database).held.staysHeld() {
		r.undo([]string{database})
	}
}

// checkJournals returns an error if approving the chosen paths would give a database a journal of another version.
func (r *Replica) checkJournals(chosen map[string]bool) error {
	for _, path := range slices.Sorted(maps.Keys(chosen)) {
		if u, _ := unit.InRepository(path); u.Kind == unit.Git || r.at(path).held.attrs == nil {
			continue
		}
		for _, other := range unit.ReadWith(path) {
			if !r.hasPeersChange(other) {
				continue
			}
			if _, binds := r.heldUnits.Binds(path); binds {
				return fmt.Errorf("a peer has changed %s, which would corrupt the held database: copy the database and "+
					"its journal elsewhere if you need them, then run resonate held revert %s", other, path)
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
