package replica

import (
	"context"

	"resonate/internal/control"
	"resonate/internal/engine/inspect/dirview"
)

// This file lists one directory with the sync state of each path in it. Package dirview builds the list.

// Directory implements control.Daemon.
func (r *Replica) Directory(ctx context.Context, path string) (control.DirectoryView, error) {
	status := func(ctx context.Context) (control.Status, error) {
		if _, err := r.CountConflicts(ctx); err != nil { // the first call finds the conflict copies
			return control.Status{}, err
		}
		return r.BriefStatus(ctx)
	}
	return dirview.Viewer{
		Catalog: r.catalog, Pins: r.pins, OnLoop: r.loop.DoFirst, Selection: r.folder.Rules.Selection, Status: status,
		Unsettled: func(report func(string, control.PathState)) { r.unsettled(r.resolver, report) },
	}.Directory(ctx, path)
}
