package mergebase

import (
	"slices"

	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// SetKnownToPeers notes that peers may know all versions that this node has made so far.
func (k *Manager) SetKnownToPeers() { k.othersKnow = k.catalog.Stamps.Last() }

// IsUnknownToPeers reports whether path is a file of which no peer can have any version.
func (k *Manager) IsUnknownToPeers(path string) bool {
	e := k.tree.Get(path)
	if !e.Live() || e.Kind != merkle.File || k.host.HasPeers() || k.branched[path] {
		return false
	}
	origin := e.Version.Origin()
	return len(e.Version.Vector) == 1 && origin.Node == k.self && origin.Stamp > k.othersKnow
}

// Track notes that the record of a path, which was just loaded, lists earlier versions.
func (k *Manager) Track(path string) { k.branched[path] = true }

// MaxDeleted is how many deleted paths keep their earlier versions. They are the base if the file is created again, as
// by a checkout. While a member is away, nothing else would drop them.
const MaxDeleted = 1024

// NoteDeleted notes that the synced version of a path is a tombstone.
func (k *Manager) NoteDeleted(path string) {
	if k.branched[path] {
		k.deleted = append(k.deleted, path)
	}
}

// forgetDeleted drops the earlier versions of all but the last deleted paths.
func (k *Manager) forgetDeleted() {
	for ; len(k.deleted) > MaxDeleted; k.deleted = k.deleted[1:] {
		if path := k.deleted[0]; !k.tree.Get(path).Live() {
			k.forget(path)
		}
	}
}

// forget drops the earlier versions of a path.
func (k *Manager) forget(path string) {
	delete(k.branched, path)
	if rec := k.catalog.Record(path); rec != nil && rec.Before() != nil {
		rec.SetBefore(nil)
		k.catalog.MarkDirty(path) // if a kill brings them back, they are dropped again
		k.catalog.CommitLater()
	}
}

// Untrack undoes Track, before the record is replaced.
func (k *Manager) Untrack(path string) { delete(k.branched, path) }

// Moved notes that a record has moved to another path.
func (k *Manager) Moved(from, to string) {
	if k.branched[from] {
		delete(k.branched, from)
		k.branched[to] = true
	}
}

// NoteReplaced remembers the synced version old, which the local change now is about to replace. It skips a version
// that no peer ever had: that is no peer's base, and would only displace one that is.
func (k *Manager) NoteReplaced(path string, old, now *merkle.Entry) {
	if !k.host.HasMembers() || !old.Live() || old.Kind != merkle.File {
		return
	}
	if merkle.SameContent(old, now) && !reconcile.ChangesOnlyMetadata(old, now) {
		return
	}
	if !k.host.HasPeers() && old.Version.Author == k.self && old.Version.Stamp > k.othersKnow {
		return
	}
	k.NoteBase(path, old)
}

// NoteBase remembers a base for later merges of a path. It does nothing for nil.
func (k *Manager) NoteBase(path string, base *merkle.Entry) {
	if base == nil {
		return
	}
	rec := k.catalog.EnsureRecord(path)
	if before := rec.Before(); len(before) > 0 && merkle.SameEntry(before[len(before)-1], base) {
		return
	}
	rec.SetBefore(reconcile.Before(rec.Before(), base, k.catalog.Horizon(), index.MaxBefore))
	k.branched[path] = true
	k.catalog.RecordChanged(path)
}

// DropSeen forgets the earlier versions of entries that all members have seen.
func (k *Manager) DropSeen(horizon merkle.Vector) {
	for path := range k.branched {
		rec, e := k.catalog.Record(path), k.tree.Get(path)
		if rec != nil && e != nil && !horizon.Covers(e.Version.Vector) {
			continue
		}
		if _, isCopy := reconcile.ParseCopy(path); isCopy {
			delete(k.branched, path) // the user's merge tool may still ask for the base
		} else {
			k.forget(path)
		}
	}
}

// Common returns the common base of the local change at path and theirs, or nil if none is known.
func (k *Manager) Common(path string, theirs *merkle.Entry) *merkle.Entry {
	before := k.catalog.EnsureRecord(path).Before()
	return reconcile.Base(append(before[:len(before):len(before)], k.tree.Get(path)), theirs)
}

// NoteConflict remembers the common base of a conflict copy and the file at path, if it is known.
func (k *Manager) NoteConflict(copyPath, path string, loser *merkle.Entry) {
	rec, mine := k.catalog.Record(copyPath), k.tree.Get(path)
	if rec == nil || rec.Before() != nil || !mine.Live() {
		return
	}
	before := append(slices.Clone(k.catalog.EnsureRecord(path).Before()), mine)
	// a version that has seen the loser cannot be the base
	before = slices.DeleteFunc(before, func(e *merkle.Entry) bool {
		return e.Version.Vector.Covers(loser.Version.Vector) || merkle.SameContent(e, loser)
	})
	if base := reconcile.Base(before, loser); base != nil {
		rec.SetBefore([]*merkle.Entry{base})
		k.catalog.RecordChanged(copyPath)
	}
}
