package replica

import (
	"slices"

	"resonate/internal/reconcile"
	"resonate/pkg/appfiles"
)

// wasOnlyRead reports whether path belongs to a database that a program here has open, and the versions that wait for
// that program come from a reader's checkpoint. They have no commit that is not here, so nothing waits for them. See
// replication.Tracker.HasChanges for the reader's side.
func (ip *inspector) wasOnlyRead(path string) bool {
	database := appfiles.Named(path).Root
	log, mine := appfiles.Log(database), ip.tree.Get(database)
	waits := func(file string) bool { return ip.isWaiting(file) && ip.at(file).is(inbound) } // and not for a rename
	if path != database && path != log || !ip.at(path).is(inbound) || !waits(database) && !waits(log) {
		return false
	}
	queue := ip.at(database).incoming
	hasCommits := func(in *incoming) bool { return !ip.checkpoints.AddsNothing(database, mine, in.theirs) }
	if slices.ContainsFunc(queue, hasCommits) || len(queue) == 0 && !ip.checkpoints.AddsNothing(database, mine, nil) {
		return false
	}
	return !slices.ContainsFunc(ip.at(log).incoming, func(in *incoming) bool { return !reconcile.HasOnlyCommitsOf(ip.self, in.theirs) })
}
