package session

import (
	"time"

	"resonate/merkle"
	"resonate/syncproto"
)

// A comparison shows that two entries differ, and not which is newer. So both nodes ask for the other's. What the
// peer has seen tells which answers it needs.

const (
	manyAsked       = 16      // paths in one request
	maxDeferredAsks = 1 << 20 // deferred answers
)

// defersAnswer puts off the answer to one of many requests, if the peer has seen the version e. Most likely it has a
// newer one, and the roots become equal without that answer.
func (s *Manager) defersAnswer(p *Peer, path string, e *merkle.Entry, asked int) bool {
	ofBulk := asked >= manyAsked && len(p.deferredAsks) < maxDeferredAsks
	if !ofBulk || s.o.SendOnly || p.WasEqual || e == nil || !p.Seen.Covers(e.Version.Vector) {
		return false
	}
	p.deferredAsks = append(p.deferredAsks, path)
	return true
}

// answerDeferred sends those answers when this node has caught up. The versions that it got from the peer are left out.
func (s *Manager) answerDeferred(p *Peer, now time.Time) {
	if len(p.deferredAsks) == 0 || p.diff != nil || s.work.Changing() || s.AwaitsVersions(now) {
		return
	}
	if p.Root != s.tree.Root().State {
		for _, path := range p.deferredAsks {
			p.Announce(path, false)
		}
	}
	p.deferredAsks = nil
}

// diffRequests says which side of a session has compared the trees, and has asked for all that it lacks.
type diffRequests struct {
	AskedAll     bool // the peer has: all that it lacks of this node's tree is queued for it, or not acknowledged yet
	sentAskedAll bool // this node has, and has said so
}

// reportAskedAll notifies the peer when a comparison has ended. It cannot know that otherwise until the roots are equal,
// which a single unavailable file prevents. A node that may have to find deletions by comparing says nothing: no
// acknowledgement would show that it has applied them.
func (s *Manager) reportAskedAll(p *Peer) {
	if !p.sentAskedAll && !p.SkippedMoves() && !s.o.SendOnly && p.seenAtDiff.Covers(s.catalog.Horizon()) {
		p.sentAskedAll = true
		s.Send(p, &syncproto.Ack{AskedAll: true})
	}
}

// missedEdit reports whether a peer was away when the content of e was written, so that it is worth sending along.
func (p *Peer) missedEdit(e *merkle.Entry) bool {
	origin := e.Version.Origin()
	return !p.Indirect && !p.fetchesDifference(e) && len(p.Seen) > 0 && origin.Node != p.ID && p.Seen.Of(origin.Node) < origin.Stamp
}
