package replica

import (
	"fmt"
	"maps"
	"slices"

	"resonate/pkg/appfiles"
	"resonate/pkg/text/quote"
)

// A repository or a database is held as a whole: see hold.Units.

// holdUnits holds the waiting changes that were found before another file of their unit was held.
func (av *approvals) holdUnits() {
	rules := av.triage()
	for before := 0; before != av.paths.count(onHold); { // one that joins may make others join
		before = av.paths.count(onHold)
		for _, c := range av.paths.changes() {
			if h := rules.Joins(av.forTriage(c)); h.Reason != 0 && c.provisional == nil {
				av.holdChange(c, h)
			}
		}
	}
}

// undoLocalDatabase reverts the database that a journal waits for on a receive-only node, which waits for no user.
func (av *approvals) undoLocalDatabase(journal string) {
	database := av.heldUnits.Awaited(journal, false)
	if !av.at(database).held.staysHeld() {
		return
	}
	if err := av.applier.keepLocalDatabase(database); err != nil {
		av.problem(database, "a peer has changed this database, and the local one cannot become a conflict copy: "+err.Error(),
			"fix the cause, or undo the local change with resonate held revert")
		return
	}
	av.problem(database, "", "")
	av.undo([]string{database})
}

// checkJournals returns an error if approving the chosen paths would give a database a journal of another version.
func (av *approvals) checkJournals(chosen map[string]bool) error {
	for _, path := range slices.Sorted(maps.Keys(chosen)) {
		if u, _ := appfiles.InRepository(path); u.Kind == appfiles.Git || av.at(path).held.attrs == nil {
			continue
		}
		for _, other := range appfiles.ReadWith(path) {
			if !av.hasPeersChange(other) {
				continue
			}
			if _, binds := av.heldUnits.Binds(path); binds {
				return fmt.Errorf("a peer has changed %s, which would corrupt the held database: copy the database and "+
					"its journal elsewhere if you need them, then run resonate held revert %s", other, quote.ShellPath(path))
			}
		}
	}
	return nil
}

// hasPeersChange reports whether a peer's version waits that writes or deletes the file at path.
func (av *approvals) hasPeersChange(path string) bool {
	synced := av.tree.Get(path)
	return slices.ContainsFunc(av.at(path).incoming, func(in *incoming) bool {
		known := synced != nil && synced.Version.Vector.Covers(in.theirs.Version.Vector)
		return !known && (in.theirs.Live() || synced.Live())
	})
}
