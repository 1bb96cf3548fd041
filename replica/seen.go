package replica

import (
	"slices"

	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
)

// This file keeps what this node has seen, and tells from that what was deleted long ago.

// claims is the loop's state of how much this node may claim to have seen.
type claims struct {
	wasEqual bool          // a peer has had the same tree in this run
	safe     merkle.Vector // what it had seen at a time of which all deletions are in the index
	saving   merkle.Vector // what it had seen at a later time
}

// A node may start from a backup, or from a disk that has lost its last changes, and cannot tell by itself. Its next
// stamp lies above those that it has lost. So it counts its own changes as seen only when it has once had the same tree
// as a peer. Else it would claim to know of its lost deletions, and the deleted files would come back from it.

// stamped notes that this node's changes up to that stamp are in the tree. It is called in the same turn as agree: a
// node must never claim to have seen what is not in its tree.
func (r *Replica) stamped(by reconcile.Author) {
	if r.wasEqual || r.o.Mode == Send { // that one never gets back what it has lost
		r.seen = r.seen.With(by.Node, by.Stamp)
	}
}

// countOwn counts as seen what this node has changed before it had the same tree as a peer.
func (r *Replica) countOwn() {
	if !r.wasEqual && r.highest[r.self] > r.seen.Of(r.self) {
		var last merkle.Stamp
		for _, e := range r.tree.All("") {
			last = max(last, e.Version.Vector.Of(r.self))
		}
		r.seen = r.seen.With(r.self, last)
	}
	r.wasEqual = true
}

// seenOrMade returns what this node has seen, and all of its own changes.
func (r *Replica) seenOrMade() merkle.Vector { return r.seen.With(r.self, r.highest[r.self]) }

// seenForGood returns what this node tells its peers that it has seen. That leaves out a peer's deletion until it is
// safe on this disk. Else all would drop the tombstone, and the file that a loss of power brings back would pass for
// new.
func (r *Replica) seenForGood() merkle.Vector {
	for !r.safe.Equal(r.seen) && !r.deletionUnsaved(r.saving) {
		r.safe, r.saving = r.saving, r.seen
	}
	return r.safe.Join(r.seen.Meet(r.horizon)).With(r.self, r.seen.Of(r.self))
}

// deletionUnsaved tells whether the index still lacks a tombstone that seen covers.
func (r *Replica) deletionUnsaved(seen merkle.Vector) bool {
	covered := func(path string) bool {
		e := r.tree.Get(path)
		return e != nil && !e.Live() && seen.Covers(e.Version.Vector)
	}
	for path := range r.paths.with(dirty) {
		if covered(path) {
			return true
		}
	}
	return slices.ContainsFunc(r.commit.writing, func(c index.Change) bool { return covered(c.Path) })
}

// takeForgotten deletes the agreed version of a path if a peer has deleted it long ago, and announces a version that was
// made since. That one has not seen the dropped tombstone, and would conflict.
func (r *Replica) takeForgotten(p *peer, path string, theirs *merkle.Entry) {
	mine := r.tree.Get(path)
	if !mine.Live() || !reconcile.Concurrent(mine, theirs) {
		return
	}
	// A deletion under a new stamp of this node would also replace what the node made after its backup.
	lost := theirs.Version.Vector.Of(r.self) > mine.Version.Vector.Of(r.self)
	if !lost && r.backups.isOutdated(p, path, mine) {
		r.take(&incoming{path: path, theirs: mine, forgottenBy: p})
	}
}

// isObsolete tells whether an incoming version was deleted so long ago that every member knows. mine, the agreed
// version, may have been made since.
func (r *Replica) isObsolete(in *incoming, mine *merkle.Entry) bool {
	if mine == nil {
		return r.bygone(in.theirs) || r.longGone(in)
	}
	return len(in.from) > 0 && reconcile.Concurrent(mine, in.theirs) && r.longGone(in)
}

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
