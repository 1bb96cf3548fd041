package replica

import (
	"resonate/merkle"
	"resonate/replica/internal/core/peers/recent"
	"resonate/replica/internal/merge/conflicts"
)

// setSynced makes e the synced entry of path, and announces it to all peers but from. The deletion of a directory with
// live entries is announced only when those are gone (see finishDelete), or a peer might think that a user keeps them.
func (r *Replica) setSynced(path string, e *merkle.Entry, from *peer) {
	old := r.setSyncedSilently(path, e)
	if e.IsDir() {
		r.markRevived(path, old)
	}
	if !e.Live() && r.at(path).is(deletePending) && r.hasLive(path) {
		return
	}
	newContent := !old.Live() || old.Content != e.Content
	r.sessions.Announce(path, recent.KindOf(old, e), newContent, from)
}

// setSyncedSilently is setSynced without the announcement, for a part of a larger operation. It returns the entry
// that e has replaced, or nil.
func (r *Replica) setSyncedSilently(path string, e *merkle.Entry) (old *merkle.Entry) {
	old = r.tree.Get(path)
	if old != nil && old.Link != e.Link {
		r.links.Synced.Remove(path, old)
	}
	r.restorer.Modes.Note(path, old, e)
	if r.enter(path, e); !old.Live() {
		r.onNewPath(path, e)
	}
	if old == nil {
		r.bases.CountNew(1, r.sessions.LastChange)
	}
	r.markChanged(path)
	return old
}

// enter puts e into the tree and the indexes of entries. It keeps no reference to e. The caller must save the path.
func (r *Replica) enter(path string, e *merkle.Entry) {
	r.notes.Entering(path, e)
	r.splits.Entering(path, e)
	r.catalog.PutEntry(path, e)
	if r.guard.Agreed(path, e.Live()); !e.Live() {
		r.bases.NoteDeleted(path)
	}
	r.links.Synced.Add(path, e)
	if r.catalog.Expired(e) {
		r.catalog.PutEntry(path, nil)
	}
	r.catalog.NoteStamps(e.Version.Vector)
	r.sessions.NoteChange(path)
	conflicts.Note(r.resolver, path, e)
	r.git.Note(path)
	r.contents.Note(path, e)
	r.bases.KeepLater(path, e)
}
