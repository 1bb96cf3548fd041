package replica

import (
	"fmt"
	"maps"
	"slices"

	"resonate/pkg/appfiles"
	"resonate/pkg/text/quote"
)

// The files of a git repository or a database are only of use together, so they are held as a whole. hold.Units has the
// rules, and this file applies them. approvals.go explains holds.

// holdUnits holds back the unpublished changes in each git repository or database in which another file's change is
// held back. It repeats until nothing changes, because each new hold can extend to further files.
func (av *approvals) holdUnits() {
	rules := av.triage()
	for before := 0; before != av.paths.count(onHold); {
		before = av.paths.count(onHold)
		for _, c := range av.paths.changes() {
			if h := rules.Joins(av.forTriage(c)); h.Reason != 0 && c.provisional == nil {
				av.holdChange(c, h)
			}
		}
	}
}

// undoLocalDatabase unblocks a peer's version of a journal that waits for a locally changed database. A receive-only
// node never waits for its user, so it saves the database as a conflict copy and undoes the change.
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

// hasPeersChange reports whether path has an incoming version that is new to this node, and writes or deletes the file.
func (av *approvals) hasPeersChange(path string) bool {
	synced := av.tree.Get(path)
	return slices.ContainsFunc(av.at(path).incoming, func(in *incoming) bool {
		known := synced != nil && synced.Version.Vector.Covers(in.theirs.Version.Vector)
		return !known && (in.theirs.Live() || synced.Live())
	})
}
