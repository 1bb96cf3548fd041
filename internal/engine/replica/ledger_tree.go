package replica

import (
	"resonate/internal/engine/disk/metadata"
	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/merge/conflicts"
	"resonate/internal/engine/peers/session"
	"resonate/merkle"
)

// This file makes an entry the synced version of its path, whether it comes from this node or from a peer. It also
// updates everything that is derived from the tree.

// setSynced makes e the synced entry of path, and announces it to all peers except from, which may be nil. The deletion
// of a directory that still has live entries is announced only when those are gone (see finishDelete). Otherwise a peer
// might conclude that a user wants to keep them.
func (ld *ledger) setSynced(path string, e *merkle.Entry, from *peer) {
	old := ld.setSyncedSilently(path, e)
	if e.IsDir() {
		ld.markRevived(path, old)
	}
	if !e.Live() && ld.at(path).is(deletePending) && ld.hasLive(path) {
		return
	}
	newContent := !old.Live() || old.Content != e.Content
	ld.sessions.Announce(path, session.ChangeKindOf(old, e), newContent, from)
}

// setSyncedSilently makes e the synced entry of path without announcing it, for a part of a larger operation. It
// returns the entry that e has replaced, or nil.
func (ld *ledger) setSyncedSilently(path string, e *merkle.Entry) (old *merkle.Entry) {
	old = ld.tree.Get(path)
	if old != nil && old.Link != e.Link {
		ld.links.Synced.Remove(path, old)
	}
	unusual := old.IsDir() && old.Mode != placer.DefaultDirMode // a peer's new file may bring it back: see implyDir
	if old.Live() && (ld.restorer.Modes.Needed || unusual || metadata.Withheld(ld.catalog.LastDisk(path)) != 0) {
		ld.restorer.Modes.Note(path, old, e)
	}
	if ld.enter(path, e); !old.Live() {
		ld.onNewPath(path, e)
	}
	if old == nil {
		ld.bases.CountNew(1, ld.sessions.LastChange)
	}
	ld.markChanged(path)
	return old
}

// enter puts e into the tree, and notifies everything that tracks entries. It keeps no reference to e. The caller must
// schedule the path for the next commit.
func (ld *ledger) enter(path string, e *merkle.Entry) {
	ld.notes.Entering(path, e)
	ld.splits.Entering(path, e)
	ld.newcomer.Entering(path, e)
	ld.catalog.PutEntry(path, e)
	if ld.guard.NoteSynced(path, e.Live()); !e.Live() {
		ld.bases.NoteDeleted(path)
	}
	ld.links.Synced.Add(path, e)
	if ld.catalog.Expired(e) {
		ld.catalog.PutEntry(path, nil)
	}
	ld.catalog.NoteStamps(e.Version.Vector)
	ld.sessions.NoteChange(path)
	conflicts.Note(ld.conflicts, path, e)
	ld.git.Note(path)
	ld.contents.Note(path, e)
	ld.bases.KeepLater(path, e)
}
