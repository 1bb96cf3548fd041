package replica

import (
	"slices"

	"resonate/internal/reconcile"
	"resonate/pkg/appfiles"
)

// This file recognises the versions of an SQLite database that contain no new data.
//
// A peer that only reads a database in WAL mode can still checkpoint it, which changes the files. If the database is
// open here, those versions cannot be applied, and a wait would never end although nothing is missing.

// wasOnlyRead reports whether path is a database or its write-ahead log that a program has open here, and all versions
// that are postponed for it contain only commits that this node already has. replication.Tracker.HasChanges has the
// same rule for the peer.
func (ip *inspector) wasOnlyRead(path string) bool {
	database := appfiles.Named(path).Root
	log, mine := appfiles.Log(database), ip.tree.Get(database)
	// Only a wait for an incoming version counts, and not one for a rename.
	waits := func(file string) bool { return ip.isWaiting(file) && ip.at(file).is(inbound) }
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
