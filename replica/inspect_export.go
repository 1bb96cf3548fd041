package replica

import (
	"context"
	"slices"
	"strings"
	"time"

	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/peers/session"
	"resonate/syncproto"
)

// This file has what package internal/store needs besides Serve.

// ErrNotExportable reports that Export has to be tried again later.
var ErrNotExportable = session.ErrWithheld

// ErrSessionOutdated is the result of Serve for a store whose head has to be shown again, with the latest moves.
var ErrSessionOutdated = session.ErrOutdated

// Export makes mirror, which may be nil, equal to the tree, with the versions that wait for open files. It returns the
// root of the tree, and how many paths wait for a version or its content. It fails while the node is paused.
func (r *Replica) Export(ctx context.Context, mirror *merkle.Tree) (root *syncproto.Root, waiting int, err error) {
	for root == nil && err == nil {
		err = r.loop.Try(ctx, func() (err error) {
			if r.pause.On() {
				return r.pause.Err()
			}
			if mirror != nil {
				r.bases.SetKnownToPeers()
			}
			waiting = r.paths.count(inbound)
			root, err = r.sessions.Export(mirror)
			return err
		})
	}
	return root, waiting, err
}

// Contents returns the source of this node's files, as a send-only peer would get them. The reader must verify them.
func (r *Replica) Contents() syncproto.Source {
	reader := new(peer)
	reader.SendOnly = true
	return r.blocks.For(reader)
}

// Ignores reports whether a rule or a pattern keeps a file from being synced here. The selection does not count.
func (r *Replica) Ignores(path string) bool { return r.rules.Ignored(path, false) }

// AwaitChange returns when the tree may have changed since a time, and has then been unchanged for quiet.
//
// Deprecated: Use AwaitQuiet, which a download does not delay.
func (r *Replica) AwaitChange(ctx context.Context, since time.Time, quiet time.Duration) error {
	return r.loop.AwaitEvery(ctx, time.Hour, func() bool {
		changed, left := !r.sessions.LastChange.Before(since), quiet-time.Since(r.sessions.LastChange)
		if changed && left > 0 {
			r.loop.WakeIn(left)
		}
		return changed && left <= 0
	})
}

// AwaitCaughtUp returns true when this node has all that a connected send-only peer has. It returns false when the
// session has ended, or when all that is left has a problem.
func (r *Replica) AwaitCaughtUp(ctx context.Context, id merkle.NodeID) (caughtUp bool, err error) {
	err = r.loop.Await(ctx, func() bool {
		p := r.peers[id]
		caughtUp = p != nil && r.sessions.CaughtUp(p) && !r.busy(unsettled)
		return p == nil || caughtUp || time.Since(p.Since) > time.Second && (r.stuck() && !r.busy(flowing) || r.awaitsUser())
	})
	return caughtUp, err
}

// awaitsUser reports whether versions wait for the approval of held changes, and all other work is done or waits too.
func (r *Replica) awaitsUser() bool {
	if r.busy(scanning|comparing|reconcile.Hashing|reconcile.Publishing) || time.Since(r.sessions.LastChange) < time.Second {
		return false
	}
	held := slices.DeleteFunc(r.paths.sorted(onHold), func(path string) bool { return !r.at(path).held.why().NeedsUser() })
	waits := false
	for p := range r.pending(reconcile.Receiving, nil) {
		if !slices.ContainsFunc(held, func(path string) bool { return path == p.path || strings.HasPrefix(path, p.path+"/") }) {
			return false
		}
		waits = true
	}
	return waits
}
