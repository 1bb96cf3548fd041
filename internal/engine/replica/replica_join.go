package replica

import (
	"resonate/internal/network/members"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file connects package joining to the replica.

// A newcomerHost is a replica as package joining needs it.
type newcomerHost struct{ r *Replica }

func (h newcomerHost) Reading() bool {
	return h.r.backlog.busy(scanning | reconcile.Hashing | reconcile.Unpacking)
}
func (h newcomerHost) IsConnected(id merkle.NodeID) bool { return h.r.peers[id] != nil }
func (h newcomerHost) Announce(paths []string)           { h.r.sessions.AnnounceWithheld(paths) }
func (h newcomerHost) Arriving(path string) bool         { return h.r.at(path).is(inbound) }

func (h newcomerHost) Compare(id merkle.NodeID) {
	if p := h.r.peers[id]; p != nil {
		h.r.sessions.AskAgain("")
		h.r.sessions.StartDiff(p)
	}
}

func (h newcomerHost) Reveal() {
	h.r.withdrawer.reveal()
	for path := range h.r.paths.with(inbound) {
		if h.r.at(path).is(retrying) {
			h.r.resume(path)
		}
	}
	h.r.loop.WakeIn(0)
}

func (h newcomerHost) Unpublished() (paths []string) {
	for path := range h.r.paths.with(changedHere) {
		paths = append(paths, path)
	}
	return paths
}

func (h newcomerHost) IsMember(id merkle.NodeID) bool {
	m, known := h.r.Members().Member(members.ID(id))
	return known && !m.Forgotten
}
