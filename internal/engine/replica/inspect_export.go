package replica

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/loop"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file gives package storesync access to the tree and the files, so that it can upload them to an encrypted store.

// ErrNotExportable reports that Export has to be tried again later.
var ErrNotExportable = session.ErrWithheld

// ErrSessionOutdated ends the session with a store when the store's snapshot must be presented again, with the latest
// renames applied.
var ErrSessionOutdated = session.ErrOutdated

// Export updates mirror so that it equals the tree, and adds the versions that are postponed because their files are
// open. mirror may be nil. Export returns the root of the tree, and the number of paths with incoming versions. It
// fails while the folder is paused.
func (ip *inspector) Export(ctx context.Context, mirror *merkle.Tree) (root *syncproto.Root, waiting int, err error) {
	for root == nil && err == nil {
		err = ip.loop.Try(ctx, func() (err error) {
			if ip.pause.On() {
				return ip.pause.Err()
			}
			if mirror != nil {
				ip.bases.SetKnownToPeers()
				ip.withdrawer.beforeExport()
			}
			waiting = ip.paths.count(inbound)
			root, err = ip.sessions.Export(mirror)
			return err
		})
	}
	return root, waiting, err
}

// Disclose must be called before the file names of the last export are uploaded. It returns false if some of the names
// have become ignored meanwhile and were taken out of the tree. The caller must then export again.
func (ip *inspector) Disclose(ctx context.Context) (bool, error) {
	return loop.Call(ctx, ip.loop, ip.withdrawer.beforeUpload)
}

// NotServed returns the files whose contents this node lacks, because the nodes that have them ignore them.
func (ip *inspector) NotServed(ctx context.Context) (map[string]bool, error) {
	return loop.Call(ctx, ip.loop, func() (map[string]bool, error) { return maps.Clone(ip.catalog.Withheld()), nil })
}

// Contents returns the source of this node's files, as a send-only peer would get them. The reader must verify them.
func (ip *inspector) Contents() syncproto.Source {
	reader := new(peer)
	reader.SendOnly = true
	return ip.blocks.For(reader)
}

// Ignores reports whether an ignore rule or one of this node's own patterns keeps a file from being synced here. A file
// that is merely unselected does not count.
func (ip *inspector) Ignores(path string) bool { return !ip.rules.MaySend(path) }

// NeedsNoContent reports whether this node never fetches the file at path, because it ignores it. An ignored file that
// git may track is fetched nevertheless.
func (ip *inspector) NeedsNoContent(path string) bool {
	return ip.Ignores(path) && !ip.rules.Unindexed(path, false)
}

// AwaitChange returns when a local change or a peer's version may have changed the tree after since.
func (ip *inspector) AwaitChange(ctx context.Context, since time.Time) error {
	return ip.loop.AwaitEvery(ctx, time.Hour, func() bool { return !ip.sessions.LastChange.Before(since) })
}

// AwaitCaughtUp returns true when this node has all that a connected send-only peer has. It returns false when the
// session has ended, or when all that is left has a problem.
func (ip *inspector) AwaitCaughtUp(ctx context.Context, id merkle.NodeID) (caughtUp bool, err error) {
	err = ip.loop.Await(ctx, func() bool {
		p := ip.peers[id]
		caughtUp = p != nil && ip.sessions.CaughtUp(p) && !ip.backlog.busy(unsettled)
		return p == nil || caughtUp || time.Since(p.Since) > time.Second && (ip.stuck() && !ip.backlog.busy(flowing) || ip.awaitsUser())
	})
	return caughtUp, err
}

// awaitsUser reports whether versions wait for the approval of held changes, and all other work is done or waits too.
func (ip *inspector) awaitsUser() bool {
	if ip.backlog.busy(scanning|comparing|reconcile.Hashing|reconcile.Publishing|reconcile.Unpacking) || time.Since(ip.sessions.LastChange) < time.Second {
		return false
	}
	held := slices.DeleteFunc(ip.paths.sorted(onHold), func(path string) bool { return !ip.at(path).held.why().NeedsUser() })
	waits := false
	for p := range ip.backlog.pending(reconcile.Receiving, nil) {
		if !slices.ContainsFunc(held, func(path string) bool { return path == p.path || strings.HasPrefix(path, p.path+"/") }) {
			return false
		}
		waits = true
	}
	return waits
}
