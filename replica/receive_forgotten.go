package replica

import (
	"slices"

	"resonate/merkle"
	"resonate/reconcile"
)

// This file finds out, from what this node has seen, which versions were deleted long ago.

// enqueueForgotten deletes the synced version of a path if p deleted it long ago, and now announces a later version.
// That version has not seen the dropped tombstone, and would conflict.
func (r *Replica) enqueueForgotten(p *peer, path string, theirs *merkle.Entry) {
	mine := r.tree.Get(path)
	if !mine.Live() || !reconcile.Concurrent(mine, theirs) {
		return
	}
	// A deletion under a new stamp of this node would also replace what the node made after its backup.
	lost := theirs.Version.Vector.Of(r.self) > mine.Version.Vector.Of(r.self)
	if !lost && r.backups.IsOutdated(p, path, mine) {
		r.enqueue(&incoming{path: path, theirs: mine, forgottenBy: p})
	}
}

// isObsolete reports whether an incoming version was deleted so long ago that every member knows. mine, the synced
// version, may have been made since.
func (r *Replica) isObsolete(in *incoming, mine *merkle.Entry) bool {
	if mine == nil {
		return r.catalog.Expired(in.theirs) || r.wasForgotten(in)
	}
	return len(in.from) > 0 && reconcile.Concurrent(mine, in.theirs) && r.wasForgotten(in)
}

// wasForgotten reports whether an incoming version was deleted here so long ago that its tombstone is dropped, and
// every peer that announces it has missed the deletion.
func (r *Replica) wasForgotten(in *incoming) bool {
	missed := func(holder merkle.Vector) bool {
		return reconcile.Forgotten(in.path, in.theirs, holder, r.catalog.Seen(), r.catalog.Horizon())
	}
	return missed(nil) && !slices.ContainsFunc(in.from, func(p *peer) bool { return !missed(p.Seen) })
}
