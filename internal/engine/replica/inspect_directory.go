package replica

import (
	"context"

	"resonate/internal/control"
	"resonate/internal/engine/inspect/browse"
	"resonate/internal/engine/merge/conflicts"
)

// This file provides the listing of a directory, and the state of each path in it, for the web page and file managers.

// Browse implements control.Daemon.
func (ip *inspector) Browse(ctx context.Context, q control.BrowseQuery) (control.BrowsePage, error) {
	return browse.Browser{Catalog: ip.catalog, OnLoop: ip.loop.DoFirst, Selection: ip.folder.Rules.Selection}.Browse(ctx, q)
}

// unsettled calls report for every path that has a conflict, a problem or work in progress. A file manager cannot take
// these from the status, whose lists are truncated.
func (ip *inspector) unsettled(res *resolver, report func(string, control.PathState)) {
	for path := range conflicts.Paths(res) {
		report(path, control.PathConflict)
	}
	for _, f := range []pathFlag{troubled, partlyRefused, onHold} {
		for path := range ip.paths.with(f) {
			report(path, control.PathProblem)
		}
	}
	local, _ := ip.localChanges()
	for path := range local { // also a file that is open
		report(path, control.PathSyncing)
	}
	for p := range ip.backlog.pending(unsent|arriving, nil) {
		report(p.path, control.PathSyncing)
		for _, file := range p.hashing.unread() {
			report(file.path, control.PathSyncing)
		}
	}
}
