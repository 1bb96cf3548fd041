package report

import (
	"resonate/control"
	"resonate/merkle"
)

// undelivered counts this node's changes in the tree that no peer and no store is known to have. A peer confirms them
// when the trees become equal. Until then the count may be too high, and what a session still has to send bounds it.
func (r *Reporter) undelivered(s *control.Status, w Work) int {
	for id, seen := range r.sessions.SeenByMembers() {
		if id != r.folder.Marker.Node && !r.sessions.IsWitness(id) {
			r.catalog.NoteKnown(seen)
		}
	}
	n := r.catalog.Undelivered()
	if s.Store != nil && s.Store.Uploaded {
		return 0
	}
	for _, listed := range s.Peers {
		id, _ := merkle.ParseNodeID(listed.ID) // without one it has no session
		if p := r.sessions.Peers()[id]; p != nil && p.WasEqual && !p.SendOnly && !p.Indirect && w.StoresTree(p) {
			n = min(n, listed.ToSend.Files)
		}
	}
	return n
}
