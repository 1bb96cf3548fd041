package storesync

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder/statefile"
	"resonate/internal/reconcile"
	"resonate/internal/store/format"
	"resonate/merkle"
)

// This file computes which changes the store lacks, for the status, when no write does: after a failure, or while the
// Store is not running.

// showPending sets the paths that the status lists as not uploaded, and returns their number and size.
func (s *Store) showPending(paths []string) (left Amount) {
	for _, path := range paths {
		left.add(s.mirror.Get(path))
	}
	names := slices.Clone(paths[:min(len(paths), control.MaxPending)])
	s.update(func(status *Status) {
		status.Uploaded, status.Waiting, status.Pending = status.Uploaded && len(paths) == 0, left, names
	})
	return left
}

// isNews reports whether a path at which the replica's tree differs from the stored one is a reason to write a head. A
// dropped tombstone is not: it is never played, so it can stay in the store until the next change.
func (s *Store) isNews(stored *merkle.Tree, path string, horizon merkle.Vector) bool {
	old := stored.Get(path)
	return s.mirror.Get(path) != nil || old.Live() || !horizon.Covers(old.Version.Vector)
}

// assess updates the status with what the store lacks, without contacting the store. It compares the replica's tree
// with this machine's head as of the last listing of heads, or with the cached head if there has been no listing.
func (s *Store) assess(ctx context.Context) {
	root, _, err := s.o.Replica.Export(ctx, &s.mirror)
	if err != nil {
		return
	}
	own, whole := s.own(), !s.local.Incomplete
	var paths []string
	if s.started && own != nil {
		if paths = s.lacking; s.checked != s.index.losses {
			paths = slices.Collect(s.mirror.Paths())
		}
		paths = s.withoutIgnored(s.notOffered(paths, make(map[merkle.Hash]merkle.BlockList)))
		whole = !s.mustReplace()
	} else if own = s.cachedOwn(ctx); own == nil || s.started {
		own, whole = new(view), false
	}
	for path := range own.tree.Differences(&s.mirror) {
		whole = whole && !s.isNews(&own.tree, path, root.Horizon)
		if e := s.mirror.Get(path); e != nil && !e.IsDir() && !reconcile.IsNotePath(path) && !s.o.Replica.Ignores(path) {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	s.showPending(slices.Compact(paths))
	s.update(func(status *Status) { status.Root, status.Uploaded = root.State, whole && len(paths) == 0 })
}

// cachedOwn returns the snapshot that this machine has last written, decoded from the local cache, or nil. It does not
// contact the store.
func (s *Store) cachedOwn(ctx context.Context) *view {
	sealed, _ := statefile.StoreHead.Read(s.local.dir)
	h, err := s.o.Keys.OpenHead(format.HeadName(s.self, s.local.Numbers[s.self.String()]), sealed)
	if err != nil {
		return nil
	}
	offline, cancel := context.WithCancel(ctx)
	cancel()
	v, _ := s.reader().view(offline, h, nil)
	return v
}

// Inspect returns the status of a Store that is never run. It reads the heads and lists the objects, and changes
// neither the store nor a file of the folder.
func (s *Store) Inspect(ctx context.Context) (Status, error) {
	s.o.Log = slog.New(slog.DiscardHandler) // the status has the problems
	if s.failure = s.refresh(ctx); s.failure == nil {
		_, s.failure = s.survey(ctx)
	}
	err := s.o.Replica.AwaitOwnChanges(ctx, ownChangesTime)
	if len(s.failed) > 0 || s.local.Collected.IsZero() { // so that the next round finds the damage, too
		s.local.Collected = time.Time{}
		err = cmp.Or(err, s.local.save())
	}
	if own := s.own(); own != nil { // for a paused node, whose tree cannot be compared with the store
		s.update(func(status *Status) { status.Root, status.Uploaded = own.head.Root, !s.local.Incomplete })
	}
	s.assess(ctx)
	s.publish()
	return s.Status(), err
}
