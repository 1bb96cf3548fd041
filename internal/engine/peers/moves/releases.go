package moves

import (
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A node of an earlier release withdraws no note when its user takes the old name again. This node does it in its
// place, if the new version was certainly made after that node had seen the move.

// noteKnowledge remembers what each member had seen at a time up to which the tree has all its changes.
func (k *Keeper) noteKnowledge() {
	if k.Notes.Len() == 0 {
		return
	}
	for id, seen := range k.Sessions.SeenByMembers() {
		if k.Catalog.Seen().Of(id) >= seen.Of(id) {
			k.knew[id] = seen
		}
	}
}

// withdrawForRelease is Entering for a peer's version.
func (k *Keeper) withdrawForRelease(path string, e *merkle.Entry) {
	tree, v := &k.Catalog.Tree, e.Version
	for _, n := range k.Notes.From(path) {
		p, knew := k.Sessions.Peers()[v.Author], k.knew[v.Author]
		created := e.Live() && !tree.Get(path).Live() && !tree.HasLive(path)
		if created && p != nil && !p.FollowsNotes && n.Kind == reconcile.Whole && n.In(knew) && v.Stamp > knew.Of(v.Author) {
			k.Add(afterReuse(n, tree, e))
		}
	}
}
