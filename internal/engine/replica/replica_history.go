package replica

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/history"
	"resonate/internal/engine/merge/checkpoint"
	"resonate/internal/folder"
	"resonate/internal/folder/audit"
	"resonate/internal/reconcile"
	"resonate/internal/store/storehistory"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file connects package history, which lists and restores old versions, to the replica. A restored file is put
// into the folder like a user's edit, and is then scanned and published as a new version.

// History implements control.Daemon.
func (r *Replica) History(ctx context.Context, p string) ([]control.HistoryVersion, error) {
	return r.restorer.Local(ctx, p)
}

// UseStoreHistory makes listings and restores include the versions in an encrypted store. Call it before Run.
func (r *Replica) UseStoreHistory(open storehistory.Opener) { r.restorer.Store = open }

// HistoryLimits returns the limits for the history in a store whose newest version has the given time. Versions from
// before expired are to be removed, and the rest may take size bytes. Zero means no limit.
func (r *Replica) HistoryLimits(newest time.Time) (expired time.Time, size int64) {
	return r.pruner.Limits(newest)
}

// MakeRoom removes old versions from the history after a write of size bytes has failed with cause. It reports whether
// the write should be tried again.
func (r *Replica) MakeRoom(ctx context.Context, size int64, cause error) bool {
	return r.pruner.MakeRoom(ctx, size, cause)
}

// A historyHost implements history.Host.
type historyHost struct{ r *Replica }

// Settle waits up to maxWait until the changes at and below path are published and have reached the connected peers,
// whose histories then have the replaced versions. It returns the peers to ask, and the changes that are still unsent.
func (h historyHost) Settle(ctx context.Context, path string, maxWait time.Duration) (s history.Settled, err error) {
	r, covers := h.r, folder.Below(path)
	within, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	// A timeout is no error: the result lists the remaining work.
	if r.await(within, covers, stagePublished) == nil {
		_ = r.loop.Await(within, func() bool {
			return !r.backlog.busyAt(reconcile.Settling, covers) &&
				!anyKey(r.peers, func(id merkle.NodeID) bool { return h.lacks(r.peers[id], covers) })
		})
	}
	err = r.loop.Do(ctx, func() { s = history.Settled{Peers: h.peers(covers), Unsent: h.unsent(covers)} })
	return s, err
}

// lacks reports whether a peer has yet to receive a change at a covered path.
func (h historyHost) lacks(p *peer, covers func(string) bool) bool {
	return !p.SendOnly && p.Root != h.r.tree.Root().State && (!p.WasEqual || h.r.sessions.HasUnsentAt(p, covers))
}

// peers lists the members whose histories a restore can use, the connected ones first, and the store last.
func (h historyHost) peers(covers func(string) bool) (out []history.Peer) {
	r := h.r
	ids := slices.Concat(merkle.SortedNodes(r.peers), slices.DeleteFunc(merkle.SortedNodes(r.members), func(id merkle.NodeID) bool { return r.peers[id] != nil }))
	for _, id := range ids {
		// Witnesses and stores serve no history over a session, and a guest gets none.
		if id == r.self || r.o.guest || r.sessions.IsWitness(id) || r.sessions.IsStore(id) {
			continue
		}
		one := history.Peer{Name: cmp.Or(r.sessions.MemberName(id), id.Short())}
		if p := r.peers[id]; p != nil {
			one.Open, one.Behind, one.Ahead = p.Link.OpenBlocks, h.lacks(p, covers), p.Skew.Ahead(time.Now())
		}
		out = append(out, one)
	}
	if r.restorer.Store != nil {
		out = append(out, history.Peer{Name: "the store", Store: r.restorer.Store})
	}
	return out
}

// unsent lists the covered local changes that peers have not got, because they are held or not published yet.
func (h historyHost) unsent(covers func(string) bool) (out []history.Unsent) {
	for _, path := range h.r.paths.sorted(onHold) {
		if held := h.r.at(path).held; covers(path) && (held.ofBurst() || held.local() && held.attrs == nil) {
			out = append(out, history.Unsent{Path: path, Deleted: held.attrs == nil, Held: true})
		}
	}
	for p := range h.r.backlog.pending(unsent, covers) {
		out = append(out, history.Unsent{Path: p.path, Deleted: p.change != nil && p.change.attrs == nil})
	}
	return out
}

// SearchAudit implements history.Host.
func (h historyHost) SearchAudit() (*audit.Search, error) {
	if err := h.r.audit.Write(); err != nil {
		return nil, fmt.Errorf("write the audit log, which orders the versions: %w", err)
	}
	return h.r.audit.Search()
}

// Put implements history.Host.
func (h historyHost) Put(ctx context.Context, temp, path string, attrs *merkle.Attributes) error {
	return h.r.loop.Try(context.WithoutCancel(ctx), func() error {
		err := h.r.applier.putBack(temp, path)
		if err == nil {
			h.noteRestored(path, attrs)
			h.r.markForScan(path)
		}
		return err
	})
}

// PutDatabase implements history.Host.
func (h historyHost) PutDatabase(ctx context.Context, database history.Fetched, journals []history.Fetched) error {
	return h.putDatabaseIf(ctx, database, journals, func(string) bool { return true })
}

// putDatabaseIf replaces a database and its journals by restored files, in one call on the loop. It does nothing unless
// mayPut allows each file that would change. It removes the temporary files that it does not use.
func (h historyHost) putDatabaseIf(ctx context.Context, database history.Fetched, journals []history.Fetched, mayPut func(string) bool) error {
	r, left := h.r, append([]history.Fetched{database}, journals...)
	putNext := func() error {
		f := left[0]
		left = left[1:]
		err := r.applier.putBack(f.Temp, f.Path)
		if err == nil {
			h.noteRestored(f.Path, f.Attrs)
		}
		return err
	}
	return r.loop.Try(context.WithoutCancel(ctx), func() error {
		defer func() {
			for _, f := range left {
				r.temps.RemoveOrRetry("restore.remove", f.Temp)
			}
		}()
		if slices.ContainsFunc(left, func(f history.Fetched) bool { return !f.IsCurrent && !mayPut(f.Path) }) {
			return nil
		}
		err := r.mountView.probe().CheckForUser(database.Path)
		if err == nil {
			err = r.placer.InWritable(database.Path, func() error { return r.placer.Direct.WithoutJournals(database.Path, putNext) })
		}
		for err == nil && len(left) > 0 {
			err = putNext()
		}
		for _, path := range append(appfiles.Journals(database.Path), database.Path) {
			r.markForScan(path)
		}
		return err
	})
}

// HasCommits implements history.Host.
func (h historyHost) HasCommits(database, log string) bool {
	return checkpoint.IsDone(h.r.root, database, log)
}

// Mkdir implements history.Host.
func (h historyHost) Mkdir(ctx context.Context, path string, mode uint32, attrs *merkle.Attributes) error {
	return h.r.loop.Try(ctx, func() error {
		err := h.r.placer.AddDir("restore.mkdir", path, mode)
		if err == nil {
			h.r.applier.inheritRestored(path)
			h.noteRestored(path, attrs)
		}
		return err
	})
}

// noteRestored records the synced attributes of a restored file, so that its new version has them even if this disk
// cannot store them.
func (h historyHost) noteRestored(path string, attrs *merkle.Attributes) {
	switch {
	case attrs == nil:
	case h.r.restorer.Modes.Needed:
		h.r.metadata.Restored(path, *attrs, time.Now())
	default:
		h.r.metadata.RestoredMode(path, attrs.Mode)
	}
}

// writeModes saves the modes of the versions that have gone to the history.
func (r *Replica) writeModes() {
	if err := r.restorer.Modes.Write(); err != nil {
		r.log.Warn("cannot save the modes of versions in the history: a restore will not bring those back", "cause", err)
	}
}
