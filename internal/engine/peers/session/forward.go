package session

import (
	"slices"
	"time"

	"resonate/merkle"
	"resonate/syncproto"
)

// This file queues a change for all peers, and holds it back from those that should get it from another node.
//
// A node forwards each change that it receives, so that the change reaches nodes that its author is not connected to.
// If all nodes are connected, that costs a message from each node to each other one. So a node with more than smallMesh
// peers sends them its audience: the nodes to which it announces. A receiver defers forwarding to those nodes. It drops
// the deferred announcements when it learns that the peer has the same root (hub.go), which is the usual case.
//
// Otherwise they are sent late. They are sent at once if anything else is queued behind them, so the order of
// announcements, barriers and loans is the same as without deferring.

// Deferred announcements are sent when none has been added for deferFor, and after deferMost at the latest.
const (
	deferFor  = 3 * time.Second
	deferMost = 30 * time.Second
)

// audiences has the lists in which this node and a peer have told each other to which nodes they announce changes
// directly. Neither needs to forward the other's changes to those nodes at once.
type audiences struct {
	audience     []merkle.NodeID     // the peer's audience, sorted
	sentAudience *syncproto.Audience // the audience that the peer was last sent; nil: none
}

func compareIDs(a, b merkle.NodeID) int { return slices.Compare(a[:], b[:]) }

// updateAudience recomputes the list of nodes to which this node announces directly. Call it when the peers, or the
// routes to them, have changed.
func (s *Manager) updateAudience() {
	if len(s.peers) <= smallMesh && s.audience == nil {
		return
	}
	nodes := slices.DeleteFunc(merkle.SortedNodes(s.peers), func(id merkle.NodeID) bool {
		return s.peers[id].Indirect || s.peers[id].SendOnly
	})
	nodes = nodes[:min(len(nodes), syncproto.MaxAudience)]
	if s.audience == nil || !slices.Equal(nodes, s.audience.Nodes) {
		s.audience = &syncproto.Audience{Nodes: nodes}
	}
}

// sendAudience sends p the list of the nodes to which this node announces directly, if that has changed. Call it before
// sending announcements. A peer with few peers of its own, which shows in its having no hub (hub.go), gets the list
// only to correct an earlier one.
func (s *Manager) sendAudience(p *Peer) {
	if p.sentAudience != s.audience && (!p.hub.IsZero() || p.sentAudience != nil) {
		p.sentAudience = s.audience
		p.transmit(s.audience)
	}
}

// reaches reports whether p announces its changes to another peer. p may be nil.
func (p *Peer) reaches(other *Peer) bool {
	if p == nil {
		return false
	}
	_, found := slices.BinarySearchFunc(p.audience, other.ID, compareIDs)
	return found
}

// forward calls queue for each peer and guest except from, which is the source of a change, or nil for a change of this
// node. If from announces to a peer itself, the new items are held back as probably needless, unless that peer's queue
// has other items that are due.
func (s *Manager) forward(from *Peer, queue func(p *Peer)) {
	for p := range s.Receivers() {
		if p == from {
			continue
		}
		deferred := from.reaches(p) && (len(p.out) == 0 || p.deferred)
		queue(p)
		if p.deferred = deferred && len(p.out) > 0; p.deferred {
			p.deferredAt = time.Now()
		}
	}
}

// Announce queues path for all peers except from, the source of its version, which may be nil. newContent is false if
// the previous version had the same content, which the peers therefore have.
func (s *Manager) Announce(path string, kind ChangeKind, newContent bool, from *Peer) {
	edit := s.isEdit(path, kind)
	follows := edit && s.work.FollowsNewFiles(path)
	edit = edit && !follows
	s.forward(from, func(p *Peer) {
		difference := kind == Changed && p.usesDifferences() && p.fetchesDifference(s.tree.Get(path))
		if p.Announce(path, newContent && (edit || !difference)); edit && !p.SendOnly {
			p.noteEdit(queuedEdit{path, difference})
		} else if follows {
			p.lastFollower = path
		}
	})
}

// AnnounceWaiting queues paths whose versions wait for an open file. They are not in the tree, so no comparison finds
// them, and they must not be held back until the roots are equal.
func (p *Peer) AnnounceWaiting(paths []string) {
	for _, path := range paths {
		p.Announce(path, false)
	}
	p.flushing = p.flushing || len(paths) > 0 && len(p.out) > 0
}

// Announcements are held back while other nodes are expected to bring a peer the same changes: all announcements for an
// indirect peer (sites.go), and deferred ones for any peer.

// mayHold reports whether the announcements that are queued for a peer may be delayed, because other nodes are expected
// to bring it the same changes.
func (p *Peer) mayHold() bool { return p.Indirect || p.deferred }

// heldBack reports whether the announcements for a peer are delayed now, because other nodes are expected to bring it
// the same changes. The delay ends after a timeout, when the answer to a barrier is queued, or during a batch. The
// whole queue is then sent.
func (s *Manager) heldBack(p *Peer, now time.Time) bool {
	if !p.mayHold() || len(p.out) == 0 {
		return false
	}
	if p.heldSince.IsZero() {
		p.heldSince = now
	}
	wait := announceAfter + time.Duration(len(p.out))*time.Millisecond - now.Sub(p.heldSince)
	if !p.Indirect {
		wait = min(deferFor-now.Sub(p.deferredAt), deferMost-now.Sub(p.heldSince))
	}
	if p.flushing = p.flushing || p.queuedAnswers > 0 || p.inBatch || wait <= 0; !p.flushing {
		s.loop.WakeIn(wait)
	}
	return !p.flushing
}

// FlushHeld has the announcements sent to p that were delayed because other nodes were expected to bring it the same
// changes.
func (s *Manager) FlushHeld(p *Peer) {
	if p.mayHold() && !p.flushing && len(p.out) > 0 {
		p.flushing = true
		s.loop.WakeIn(0)
	}
}

// dropHeld drops the announcements that were delayed in case other nodes brought the peer the same changes. Call it
// when the peer is known to have the same tree. A queue with the answer to a barrier stays: the peer waits for that
// answer, and its root can arrive before the answer is sent.
func (p *Peer) dropHeld() {
	if !p.mayHold() || p.flushing || p.inBatch || p.queuedAnswers > 0 || len(p.out) == 0 {
		return
	}
	p.out, p.deferred, p.heldSince, p.DrainedAt = nil, false, time.Time{}, time.Now()
	p.edits, p.urgent, p.ordered = nil, 0, 0
	clear(p.queued)
	clear(p.withFiles)
}

// HasUnsent reports whether announcements must still reach a peer before it is sent a root.
func (p *Peer) HasUnsent() bool {
	return len(p.out) > 0 && (!p.mayHold() || p.flushing) || len(p.unacked) > 0
}

// leavesToOthers reports whether p's root differs, but other nodes are expected to deliver the difference. If so, it
// schedules the comparison for later.
func (s *Manager) leavesToOthers(p *Peer) bool {
	if !p.mayHold() || p.Root == s.tree.Root().State {
		return false
	}
	p.compareLater()
	return true
}
