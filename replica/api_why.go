package replica

import (
	"context"
	"fmt"
	"time"

	"resonate/control"
	"resonate/replica/internal/catalog"
	"resonate/replica/internal/report"
	"resonate/replica/internal/session"
)

// Why implements control.Daemon.
func (r *Replica) Why(ctx context.Context, path string) (w control.Why, err error) {
	if path == "" {
		return w, fmt.Errorf("want a path inside the folder: %w", control.ErrBadArgument)
	}
	if err := catalog.CheckPath(path); err != nil {
		return w, err
	}
	if err := r.loop.Do(ctx, func() { w = r.reporter.Why(path, stateAt(r, path)) }); err != nil {
		return w, err
	}
	err = r.reporter.CountKept(&w)
	return w, err
}

// stateAt gathers the work in progress at a path.
func stateAt(r *Replica, path string) *report.PathState {
	p, next := r.at(path), r.next(path, time.Now())
	s := &report.PathState{
		Next: next.String(), Problem: p.problem, Scanned: r.scanned, Unpublished: p.is(unpublished), Unsent: next.Left&unsent != 0,
		Arriving: next.Left&arriving != 0, NotDownloaded: r.isElsewhere(path), DeletePending: p.is(deletePending),
	}
	if r.isShelved(path) {
		s.Shelved = r.shelf.Cause(path)
	}
	if p.held != nil {
		item := p.held.item(path)
		s.Held = &item
	}
	add := func(in *incoming, waits string) {
		s.Incoming = append(s.Incoming, report.Incoming{Entry: in.theirs, From: in.from, Since: in.came, Waits: waits})
	}
	if in := r.carrier(path); in != nil {
		add(in.bundle.version(path), "it arrives with its directory")
	}
	for i, in := range p.incoming {
		switch {
		case i > 0:
			add(in, "an earlier version of the same path is applied first")
		case s.Unsent:
			add(in, "a local change is sent first")
		default:
			add(in, s.Next)
		}
	}
	return s
}

// Name returns this node's name. Any goroutine may call it.
func (r *Replica) Name() string { return session.Name(r.folder) }
