package replica

import (
	"context"

	"resonate/internal/control"
	"resonate/internal/engine/inspect/dirview"
	"resonate/internal/engine/merge/conflicts"
)

// directoryViewer returns what answers a file manager.
func (ip *inspector) directoryViewer(res *resolver) dirview.Viewer {
	status := func(ctx context.Context) (control.Status, error) {
		if _, err := res.CountConflicts(ctx); err != nil { // the first call finds the conflict copies
			return control.Status{}, err
		}
		return ip.BriefStatus(ctx)
	}
	return dirview.Viewer{
		Catalog: ip.catalog, Pins: ip.pins, OnLoop: ip.loop.DoFirst, Selection: ip.folder.Rules.Selection, Status: status,
		Unsettled: func(report func(string, control.PathState)) { ip.unsettled(res, report) },
	}
}

// unsettled reports the paths with a conflict, a problem or work in progress. The lists of a status may be truncated.
func (ip *inspector) unsettled(res *resolver, report func(string, control.PathState)) {
	for path := range conflicts.Paths(res) {
		report(path, control.PathConflict)
	}
	for _, f := range []fact{troubled, partlyRefused, onHold} {
		for path := range ip.paths.with(f) {
			report(path, control.PathProblem)
		}
	}
	for path := range ip.localChanges() { // also a file that is open
		report(path, control.PathSyncing)
	}
	for p := range ip.backlog.pending(unsent|arriving, nil) {
		report(p.path, control.PathSyncing)
		for _, file := range p.hashing.unread() {
			report(file.path, control.PathSyncing)
		}
	}
}
