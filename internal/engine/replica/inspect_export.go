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

// This file has what package internal/node/storesync needs besides Serve.

// ErrNotExportable reports that Export has to be tried again later.
var ErrNotExportable = session.ErrWithheld

// ErrSessionOutdated is the result of Serve for a store whose head has to be shown again, with the latest moves.
var ErrSessionOutdated = session.ErrOutdated

// Export makes mirror, which may be nil, equal to the tree, with the versions that wait for open files. It returns the
// root of the tree, and how many paths wait for a version or its content. It fails while the node is paused.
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

// Disclose must be called before the names in the last mirror are uploaded. It returns false if some of them have
// become ignored and were withdrawn, so that Export has to be called again.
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

// Ignores reports whether a rule or a pattern keeps a file from being synced here. The selection does not count.
func (ip *inspector) Ignores(path string) bool { return !ip.rules.MaySend(path) }

// NeedsNoContent reports whether this node never fetches a file. It fetches an ignored one that git may track.
func (ip *inspector) NeedsNoContent(path string) bool {
	return ip.Ignores(path) && !ip.rules.Unindexed(path, false)
}

// AwaitChange returns when the tree may have changed since a time, here or by a peer.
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
