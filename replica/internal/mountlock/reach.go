package mountlock

import (
	"context"
	"errors"
	"slices"
	"time"

	"resonate/folder"
	"resonate/internal/idle"
	"resonate/replica/internal/barriers"
	"resonate/replica/internal/session"
)

// This file makes fsync in a mount wait until peers have a file.

// Reach says which nodes must have a write before fsync returns.
type Reach int

const (
	ReachPeer  Reach = iota // a peer has it, if one is connected and answers
	ReachLocal              // it is on this disk
	ReachMost               // a majority of the voters has it
)

// AwaitReach returns when the version of a path has reached the given nodes. An idle time-out of ctx (see package
// idle) is reset while the file is read or transferred. With ReachPeer, a time-out is no error: the file is on this
// disk.
func (m *Manager) AwaitReach(ctx context.Context, path string, reach Reach) error {
	err := m.awaitReach(ctx, []string{path}, reach, nil)
	if reach == ReachPeer && errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}

// awaitReach is AwaitReach for several paths. The loop calls stop, if that is not nil, with whether peers have them
// all.
func (m *Manager) awaitReach(ctx context.Context, paths []string, reach Reach, stop func(reached bool) bool) error {
	if reach == ReachLocal {
		return nil
	}
	if m.released.unreported(paths...) {
		short, cancel := context.WithTimeout(ctx, RushPause) // it also waits for files that other programs are writing
		_ = m.Events.Flush(short)
		cancel()
	}
	// The watcher would wait before it reports the files.
	if err := m.Loop.Do(ctx, func() { m.Local.Observe(paths...) }); err != nil {
		return err
	}
	var w deliveryWait
	return m.Loop.Await(ctx, func() bool {
		now := time.Now()
		reached := !slices.ContainsFunc(paths, func(path string) bool {
			if m.Local.Work(path) != (Work{}) {
				return true
			}
			if reach == ReachMost {
				return !m.Host.SharesLocks() || !m.Copies.MajorityHas(path, nil)
			}
			return !m.Copies.Stored(path)
		})
		if !reached && m.delivers(paths, now) {
			idle.Reset(ctx)
		}
		if stop != nil && stop(reached) || reached || reach == ReachMost {
			return reached || stop != nil && stop(false)
		}
		w.probe(m, now)
		pending := func(path string) bool { return m.Local.Work(path).unsent() && !m.Withholds(path) }
		kept := func(path string) bool { return m.Local.Work(path).Held || m.Withholds(path) }
		return !slices.ContainsFunc(paths, pending) && (slices.ContainsFunc(paths, kept) || m.onlyLazyPeersKnow(paths, now))
	})
}

// onlyLazyPeersKnow reports whether no present peer stores files, and those with -lazy know the versions of paths.
func (m *Manager) onlyLazyPeersKnow(paths []string, now time.Time) bool {
	return len(m.Copies.Storing(now)) == 0 && !slices.ContainsFunc(paths, func(path string) bool {
		_, all := m.Copies.Among(m.Copies.Present(now), path)
		return !all
	})
}

// delivers reports whether one of paths is being read, or is on its way to a peer that makes progress.
func (m *Manager) delivers(paths []string, now time.Time) bool {
	if slices.ContainsFunc(paths, func(path string) bool { return m.Local.Work(path).progresses() }) {
		return true
	}
	return slices.ContainsFunc(m.Copies.Present(now), func(p *session.Peer) bool {
		return p.Progressing(now) && m.Sessions.OwesAt(p, folder.Below(paths...))
	})
}

// A deliveryWait probes whether the nodes that a delivery waits for are absent. The zero value has not begun.
type deliveryWait struct {
	barriers.Prober
	progressed time.Time // when the delivery was last seen to go on
}

func (w *deliveryWait) probe(m *Manager, now time.Time) {
	if w.progressed.IsZero() {
		w.progressed = now
	}
	if w.Probe(m.Barriers, now) && m.Locks != nil {
		m.Locks.Probe()
	}
}
