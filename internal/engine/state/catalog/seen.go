package catalog

import (
	"maps"
	"slices"

	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A node may start from a backup, or from a disk that has lost its last changes, and cannot tell by itself. Its next
// stamp is above those that it has lost. So it counts its own changes as seen only after it has once had the same tree
// as a peer. Otherwise it would claim to know of its lost deletions, and the deleted files would come back from it.

// Seen returns the vector up to which the tree includes all changes.
func (cat *Catalog) Seen() merkle.Vector { return cat.seen }

// AddSeen notes that the tree includes all changes up to v.
func (cat *Catalog) AddSeen(v merkle.Vector) { cat.seen = cat.seen.Join(v) }

// Horizon returns the vector up to which every member has seen all changes. Tombstones below it are dropped.
func (cat *Catalog) Horizon() merkle.Vector { return cat.horizon }

// SetHorizon sets the horizon. The caller drops the tombstones.
func (cat *Catalog) SetHorizon(h merkle.Vector) { cat.horizon = h }

// Highest returns the highest stamp of a node that NoteStamps was given.
func (cat *Catalog) Highest(node merkle.NodeID) merkle.Stamp { return cat.highest[node] }

// StampsAfter returns those of the highest stamps that are above a stamp.
func (cat *Catalog) StampsAfter(low merkle.Stamp) (v merkle.Vector) {
	for node, stamp := range cat.highest {
		if stamp > low {
			v = v.With(node, stamp)
		}
	}
	return v
}

// IsBehind reports whether the tree may have a change of another node, and lack an earlier one.
func (cat *Catalog) IsBehind() bool {
	for node, stamp := range cat.highest {
		if node != cat.o.Self && stamp > cat.seen.Of(node) {
			return true
		}
	}
	return false
}

// NoteStamps remembers the highest stamp of every node in v. This node's own stamps continue above its highest.
func (cat *Catalog) NoteStamps(v merkle.Vector) {
	for _, c := range v {
		if c.Stamp > cat.highest[c.Node] {
			cat.highest[c.Node] = c.Stamp
		}
	}
	cat.Stamps.Above(cat.highest[cat.o.Self])
}

// Stamped notes that this node's changes up to a stamp are in the tree. Call it in the turn in which they enter the
// tree: a node must never claim to have seen what is not there.
func (cat *Catalog) Stamped(by reconcile.Author) {
	if cat.wasEqual || cat.o.SendOnly { // a send-only node never gets back what it has lost
		cat.seen = cat.seen.With(by.Node, by.Stamp)
	}
}

// NoteEqual notes that a peer has the same tree. This node's earlier changes then count as seen.
func (cat *Catalog) NoteEqual() {
	if !cat.wasEqual && cat.highest[cat.o.Self] > cat.seen.Of(cat.o.Self) {
		var last merkle.Stamp
		for _, e := range cat.Tree.All("") {
			last = max(last, e.Version.Vector.Of(cat.o.Self))
		}
		cat.seen = cat.seen.With(cat.o.Self, last)
	}
	cat.wasEqual = true
}

// SeenOrMade returns what this node has seen, and all of its own changes.
func (cat *Catalog) SeenOrMade() merkle.Vector {
	return cat.seen.With(cat.o.Self, cat.highest[cat.o.Self])
}

// SeenDurably returns what this node announces as seen. That leaves out a peer's deletion until it is committed.
// Otherwise all would drop the tombstone, and a file that a loss of power brings back would count as new.
func (cat *Catalog) SeenDurably() merkle.Vector {
	for !cat.safe.Equal(cat.seen) && !cat.deletionUnsaved(cat.saving) {
		cat.safe, cat.saving = cat.saving, cat.seen
	}
	return cat.safe.Join(cat.seen.Meet(cat.horizon)).With(cat.o.Self, cat.seen.Of(cat.o.Self))
}

// deletionUnsaved reports whether the index still lacks a tombstone that seen covers.
func (cat *Catalog) deletionUnsaved(seen merkle.Vector) bool {
	if cat.dirty.Len()+cat.commit.paths >= largeGroup && !cat.Tree.HasTombstone(seen) { // a faster walk
		return false
	}
	covered := func(path string) bool {
		e := cat.Tree.Get(path)
		return e != nil && !e.Live() && seen.Covers(e.Version.Vector)
	}
	for path := range cat.dirty.All() {
		if covered(path) {
			return true
		}
	}
	for i := range cat.commit.writing {
		for path := range cat.commit.writing[i].Paths() {
			if covered(path) {
				return true
			}
		}
	}
	return false
}

// Expired reports whether e is a tombstone that every member has seen, and that is no longer needed.
func (cat *Catalog) Expired(e *merkle.Entry) bool {
	return e.Kind == merkle.Tombstone && cat.horizon.Covers(e.Version.Vector)
}

// DropTombstones drops the tombstones at or below horizon. If one comes back, as after a crash between two commits, it
// must be dropped again: no peer would take it, and the trees would differ for ever.
func (cat *Catalog) DropTombstones(horizon merkle.Vector) {
	cat.undelivered.deleted.dropUpTo(horizon.Of(cat.o.Self))
	covered := cat.Tree.DropCovered(horizon)
	for _, dir := range slices.Sorted(maps.Keys(covered)) {
		for _, name := range covered[dir] {
			path := merkle.Join(dir, name)
			cat.undelivered.lifetimes.drop(hashOf(path))
			if rec := cat.records.loose[path]; rec != nil && rec.Kind == 0 {
				cat.SetRecord(path, nil)
			}
		}
		cat.dirty.addNames(dir, covered[dir])
		cat.CommitLater()
	}
}
