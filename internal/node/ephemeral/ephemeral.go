// Package ephemeral forgets the ephemeral members and guests that have been absent for too long.
//
// Each permanent member counts by itself, and only while it runs and is in touch with the others. An ephemeral member
// that lacks a session with one of them signs its profile again and again, which reaches that one through any other
// member. A guest signs nothing, so only the member that has admitted it counts its absence.
package ephemeral

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"resonate/internal/network/members"
	"resonate/pkg/timers"
)

// A Watcher does that for one node. Set its fields, and call Run.
type Watcher struct {
	Set *members.Set
	// Change runs a function that changes Set.
	Change func(context.Context, func(*members.Set) error) error
	// Changed receives when Set may have changed.
	Changed <-chan struct{}
	// Present reports whether a node is connected, or has been since a time.
	Present func(m members.Member, since time.Time) bool
	// InTouch reports whether this node reaches the lock service, and another machine answers it now.
	InTouch func() bool
	// Leads reports whether this node leads the lock service.
	Leads func() bool
	Log   *slog.Logger

	absences map[members.ID]absence
	shown    time.Time // when this node last signed a sign of life
}

type absence struct {
	length time.Duration
	sign   uint64 // the last sign of life
}

// The limits of the time between two rounds.
const (
	minInterval = 100 * time.Millisecond
	maxInterval = 8 * time.Second
)

// Run returns when ctx is done. It has no timer while the folder has no ephemeral node.
func (w *Watcher) Run(ctx context.Context) error {
	for {
		interval, list := maxInterval, w.Set.Ephemerals()
		for _, m := range list {
			interval = min(interval, max(m.Ephemeral/10, minInterval))
		}
		began := time.Now()
		if len(list) == 0 {
			select {
			case <-w.Changed:
			case <-ctx.Done():
			}
		} else {
			_ = timers.Sleep(ctx, timers.UntilTick(interval))
		}
		if ctx.Err() != nil {
			return nil
		}
		// A stall of this process is no absence of the others.
		if err := w.round(ctx, list, began, min(time.Since(began), interval)); err != nil && ctx.Err() == nil {
			w.Log.Warn("cannot update the ephemeral members", "cause", err)
		}
	}
}

// round looks at the nodes of list, which were ephemeral at the time since, and of whose absence passed counts.
func (w *Watcher) round(ctx context.Context, list []members.Member, since time.Time, passed time.Duration) error {
	self, _ := w.Set.Member(w.Set.Key().ID())
	switch {
	case self.Forgotten || self.Guest:
		return nil
	case self.Ephemeral > 0:
		return w.showLife(ctx, self.Ephemeral)
	}
	for _, m := range w.overdue(list, since, passed) {
		err := w.Change(ctx, func(set *members.Set) error {
			_, err := set.Forget(m.ID, time.Now())
			return err
		})
		if err != nil {
			return err
		}
		w.Log.Info("forgot an ephemeral machine", "name", w.Set.Label(m.ID), "absent", m.Ephemeral)
	}
	if len(w.Set.Sweepable(time.Now())) == 0 || !w.Leads() { // one list of them is enough
		return nil
	}
	return w.Change(ctx, func(set *members.Set) error {
		_, err := set.Sweep(time.Now())
		return err
	})
}

// overdue updates the absences, and returns the nodes to forget.
func (w *Watcher) overdue(list []members.Member, since time.Time, passed time.Duration) (due []members.Member) {
	before := w.absences
	w.absences = make(map[members.ID]absence)
	for _, m := range list {
		if w.Set.Forgotten(m.ID) || w.Present(m, since) || m.Guest && m.AdmittedBy != w.Set.Key().ID() && w.counts(m.AdmittedBy) {
			continue
		}
		a := absence{sign: w.Set.SignOfLife(m.ID)}
		if old, ok := before[m.ID]; ok && old.sign == a.sign {
			a.length = old.length + passed
		}
		if w.absences[m.ID] = a; a.length >= m.Ephemeral {
			due = append(due, m)
		}
	}
	if len(w.absences) > 0 && !w.InTouch() {
		w.absences, due = nil, nil
	}
	return due
}

// counts reports whether a node counts absences.
func (w *Watcher) counts(id members.ID) bool {
	m, _ := w.Set.Member(id)
	return !m.Forgotten && m.Ephemeral == 0 && !m.Store && !m.Portable
}

// showLife signs a sign of life if that is due, and a member that counts is not connected.
func (w *Watcher) showLife(ctx context.Context, absence time.Duration) error {
	misses := func(m members.Member) bool { return w.counts(m.ID) && !w.Present(m, time.Now()) }
	if time.Since(w.shown) < absence/4 || !slices.ContainsFunc(w.Set.List(), misses) {
		return nil
	}
	w.shown = time.Now()
	return w.Change(ctx, func(set *members.Set) error {
		_, err := set.ShowLife(w.shown)
		return err
	})
}
