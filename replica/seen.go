package replica

import (
	"slices"

	"resonate/merkle"
	"resonate/reconcile"
)

// This file keeps what this node has seen, and tells from that what was deleted long ago.

// stamped notes that all of this node's changes up to that stamp are in the tree. It is called in the same turn as
// agree: a node must never claim to have seen what is not in its tree.
func (r *Replica) stamped(by reconcile.Author) { r.seen = r.seen.With(by.Node, by.Stamp) }

// bygone tells whether e is a tombstone that every member has seen: there is no need to keep it.
func (r *Replica) bygone(e *merkle.Entry) bool {
	return e.Kind == merkle.Tombstone && r.horizon.Covers(e.Version.Vector)
}

// longGone tells whether an incoming version was deleted here so long ago that its tombstone is dropped, and every peer
// that announces it has missed the deletion.
func (r *Replica) longGone(in *incoming) bool {
	missed := func(holder merkle.Vector) bool {
		return reconcile.Forgotten(in.path, in.theirs, holder, r.seen, r.horizon)
	}
	return missed(nil) && !slices.ContainsFunc(in.from, func(p *peer) bool { return !missed(p.seen) })
}
