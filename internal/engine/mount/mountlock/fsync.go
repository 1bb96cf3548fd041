package mountlock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"resonate/fusefs/incidents"
	"resonate/internal/engine/peers/barriers"
	"resonate/internal/engine/peers/replication"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/engine/state/pathview"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/timers"
	"resonate/syncproto"
)

// This file makes fsync in a mount wait until peers store the file, so that a committed write survives the loss of this
// machine. It has the file scanned at once, and polls until the SyncLevel is reached or waiting is useless. lease.go
// adds the stricter rule for changes under a program's lock.

// SyncLevel says which nodes must have a write before fsync returns.
type SyncLevel int

const (
	ReachPeer  SyncLevel = iota // a peer stores it, if one that would is connected and answers
	ReachLocal                  // it is on this disk
	ReachMost                   // a majority of the voters stores it
)

// AwaitSyncLevel returns when the versions of paths have reached the nodes that reach names. It resets an idle timeout
// of ctx (see package timers) while a file is being read or transferred. With ReachPeer, a timeout is recorded as an
// incident, and is no error.
func (m *Manager) AwaitSyncLevel(ctx context.Context, paths []string, reach SyncLevel) error {
	return m.awaitSyncLevel(ctx, paths, reach, nil)
}

// awaitSyncLevel is AwaitSyncLevel with an optional stop function. The loop calls that at each check with whether all
// paths have reached the level, and ends the wait if it returns true.
func (m *Manager) awaitSyncLevel(ctx context.Context, paths []string, reach SyncLevel, stop func(reached bool) bool) error {
	if reach == ReachLocal {
		return nil
	}
	if m.released.unreported(paths...) {
		short, cancel := context.WithTimeout(ctx, rushPause) // it also waits for files that other programs are writing
		_ = m.Events.Flush(short)
		cancel()
	}
	// The watcher would wait before it reports the files.
	observed := slices.Clone(paths)
	m.Loop.Post(func() { m.Host.Observe(observed...) })
	var w deliveryWait
	var refused bool
	since, left := time.Now(), slices.Clone(paths)
	err := m.Loop.Await(ctx, func() bool {
		now, before := time.Now(), len(left)
		left = slices.DeleteFunc(left, func(path string) bool { return m.hasReached(m.need(path, since), reach) })
		if len(left) < before || m.delivers(left, now) || reach == ReachMost && m.awaitsLeader() {
			timers.ResetIdle(ctx)
		}
		if reached := len(left) == 0; stop != nil && stop(reached) || reached {
			return true
		}
		m.Host.SkipWait(left...)
		w.probe(m, now)
		if reach == ReachMost {
			refused = slices.ContainsFunc(left, func(path string) bool { return m.Replication.MajorityRefuses(m.need(path, since)) })
			return refused
		}
		return !slices.ContainsFunc(left, func(path string) bool {
			return m.awaitsPeer(m.need(path, since), stop != nil, now)
		})
	})
	switch {
	case err == nil && refused:
		return errRefused
	case !errors.Is(err, context.DeadlineExceeded):
		return err
	case len(left) == 0:
		return nil
	}
	cause, err := loop.Call(context.WithoutCancel(ctx), m.Loop, func() (string, error) {
		if m.isUnsent(left[0]) {
			return "this machine has not sent it yet", nil
		}
		return m.Replication.Delay(m.need(left[0], since)), nil
	})
	switch {
	case err != nil:
		return err
	case reach == ReachMost:
		return fmt.Errorf("no majority of the voters has received the file (%s): %w", cause, context.DeadlineExceeded)
	}
	incidents.Add(ctx, left[0], "fsync timed out", "no peer has received the file ("+cause+")")
	return nil
}

// errRefused reports that no majority will store a file until a user acts.
var errRefused = errors.New("too many voters cannot apply the file: see resonate status on those machines")

// hasReached reports whether the nodes that reach names store a file as it is here.
func (m *Manager) hasReached(n replication.Need, reach SyncLevel) bool {
	switch {
	case m.Host.Paths().Flags(n.Path).Any(pathview.Changed | pathview.Reading | pathview.Unsteady | pathview.Held):
		return false
	case reach == ReachMost:
		return m.Host.SharesLocks() && m.Replication.MajorityStores(n)
	}
	stored, _ := m.Replication.Stored(n)
	return stored
}

// awaitsPeer reports whether an fsync should wait longer for a file that no peer is known to store. Once all peers know
// its version, the wait goes on only if needsAnswers is set and a peer may still store the file.
func (m *Manager) awaitsPeer(n replication.Need, needsAnswers bool, now time.Time) bool {
	switch {
	case m.Withholds(n.Path):
		return false
	case m.isUnsent(n.Path):
		return !m.ReadOnly || m.PublishLocks.State(now) != reconcile.LocksCutOff
	case m.Host.Paths().Flags(n.Path).Any(pathview.Held):
		return false
	}
	_, allKnow := m.Replication.Among(m.Replication.Takers(n, now), n.Path)
	_, mayStore := m.Replication.Stored(n)
	return !allKnow || needsAnswers && mayStore
}

// need returns what peers must store of a path. For a file that is not downloaded or not synced, the name is enough,
// because no program has written to it.
func (m *Manager) need(path string, since time.Time) replication.Need {
	return replication.Need{Path: path, Since: since, NameOnly: m.Catalog.Presence(path) != catalog.Here}
}

// isStored reports whether a peer has said that it stores the synced version of a path.
func (m *Manager) isStored(path string) bool {
	stored, _ := m.Replication.Stored(m.need(path, time.Time{}))
	return stored
}

// delivers reports whether one of paths is being read, or is on its way to a peer that makes progress.
func (m *Manager) delivers(paths []string, now time.Time) bool {
	if slices.ContainsFunc(paths, m.isBeingRead) {
		return true
	}
	return m.Replication.Delivers(paths, now)
}

// InTransfer returns those of paths whose delivery to a peer needs a transfer: directories, and files that are too
// large to go with their announcements or are not downloaded. If there are any, it adds the deletions that are being
// delivered, because a peer confirms both names of a rename together.
func (m *Manager) InTransfer(paths []string) (large []string) {
	var deleted []string
	now := time.Now()
	for _, path := range paths {
		switch d := m.Folder.DiskAt(path); {
		case !m.delivers([]string{path}, now):
		case d.Kind == merkle.Dir, d.Size > syncproto.MaxInline, m.Host.LacksOnlyContent(path):
			large = append(large, path)
		case d.Kind == 0:
			deleted = append(deleted, path)
		}
	}
	if len(large) == 0 {
		return nil
	}
	return append(large, deleted...)
}

// A deliveryWait probes the peers and the leader during a wait, to find out whether they are absent. The zero value is
// ready.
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
