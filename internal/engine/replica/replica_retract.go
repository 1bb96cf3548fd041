package replica

import (
	"context"
	"slices"

	"resonate/internal/engine/state/lineage"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// Retract takes paths out of the tree that are ignored by now, and that no peer can have heard of. It is then as if
// they had been ignored from the start. The caller knows that no store has them. Retract reports whether there were
// any, once that is durable.
func (r *Replica) Retract(ctx context.Context, paths []string) (bool, error) {
	paths = slices.Sorted(slices.Values(paths))
	gone, err := loop.Call(ctx, r.loop, func() (map[string]bool, error) { return r.retract(paths), nil })
	if err != nil || len(gone) == 0 {
		return false, err
	}
	return true, r.loop.Await(ctx, func() bool { return r.catalog.IsSaved(func(path string) bool { return gone[path] }) })
}

// IgnoresEntry is Ignores for an entry of any kind.
func (r *Replica) IgnoresEntry(path string, e *merkle.Entry) bool {
	return r.rules.Ignored(path, e.IsDir())
}

func (r *Replica) retract(sorted []string) map[string]bool {
	if anyKey(r.peers, func(id merkle.NodeID) bool { return !r.sessions.IsStore(id) }) {
		return nil
	}
	shown := r.shown.Keep()
	for _, seen := range r.members {
		shown = max(shown, seen.Of(r.self))
	}
	var moved []string
	for _, n := range r.notes.Notes.Sorted() {
		moved = append(moved, n.From, n.To)
	}
	inMove := folder.Below(append(moved, reconcile.NotesDir)...)
	gone := make(map[string]bool)
	for _, path := range slices.Backward(sorted) { // a directory after its contents
		e := r.tree.Get(path)
		unheard := e != nil && len(e.Version.Vector) == 1 && e.Version.Vector.Of(r.self) > shown
		if !unheard || !r.IgnoresEntry(path, e) || inMove(path) || r.at(path).is(inbound) || r.tree.HasLive(path) {
			continue
		}
		r.scanner.recordIgnored(path)
		r.links.Synced.Remove(path, e)
		r.catalog.PutEntry(path, nil)
		r.catalog.SetRecord(path, nil)
		r.catalog.MarkDirty(path)
		r.catalog.CommitSoon()
		gone[path] = true
	}
	return gone
}

// loadShown reads the last stamp that a peer may have been shown. A node that knows no other has shown nothing.
func (r *Replica) loadShown() {
	var stamp merkle.Stamp
	if len(r.members) > 0 {
		stamp = r.catalog.Stamps.Last()
	}
	r.shown = lineage.LoadSentLimit(r.folder.State, stamp)
}

// noteShown notes that a session begins or ends.
func (r *Replica) noteShown(p *peer) {
	if r.sessions.IsStore(p.ID) {
		return
	}
	if err := r.shown.Raise(r.catalog.Stamps.Last()); err != nil {
		p.Close(err)
	}
}
