package session

import (
	"time"

	"resonate/merkle"
	"resonate/syncproto"
)

// This file avoids needless answers to a comparison (exchange.go), and tells the peer when all requests are sent.
//
// A comparison shows that two entries differ, but not which is newer, so each node asks for the other's entry. The
// peer's vector shows which of these answers it probably does not need.

const (
	manyAsked       = 16      // answers are deferred only for a request with at least this many paths
	maxDeferredAsks = 1 << 20 // the most deferred answers for one peer
)

// defersAnswer reports whether the announcement of a requested path is deferred, and records the path if so. asked is
// the number of paths in the request. An answer to a large request is deferred if the peer has already seen the version
// e. The peer then most likely has a newer one, and the roots become equal without the answer.
func (s *Manager) defersAnswer(p *Peer, path string, e *merkle.Entry, asked int) bool {
	ofBulk := asked >= manyAsked && len(p.deferredAsks) < maxDeferredAsks
	if !ofBulk || s.o.SendOnly || p.WasEqual || e == nil || !p.Seen.Covers(e.Version.Vector) {
		return false
	}
	p.deferredAsks = append(p.deferredAsks, path)
	return true
}

// answerDeferred announces the paths that p has requested, and that were put off because p probably had newer versions.
// It does so only if the roots still differ after this node has applied p's versions. Versions that came from p are not
// announced back.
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
	AskedAll     bool // the peer has asked for all that it lacks, so the outbox has all that is left
	sentAskedAll bool // this node has asked for all that it lacks, and has notified the peer
}

// reportAskedAll notifies the peer that this node's comparison has ended. Otherwise the peer learns that only from
// equal roots, which a single unavailable file prevents. A node that may have to find deletions by comparing sends
// nothing, because no acknowledgement would show that it has applied them.
func (s *Manager) reportAskedAll(p *Peer) {
	if !p.sentAskedAll && !p.SkippedMoves() && !s.o.SendOnly && p.seenAtDiff.Covers(s.catalog.Horizon()) {
		p.sentAskedAll = true
		s.Send(p, &syncproto.Ack{AskedAll: true})
	}
}

// missedEdit reports whether the content of e should be sent with a requested announcement. It should if the peer has
// not seen the change that wrote it, and would not get it cheaper as a difference or from another node.
func (p *Peer) missedEdit(e *merkle.Entry) bool {
	origin := e.Version.Origin()
	return !p.Indirect && !p.fetchesDifference(e) && len(p.Seen) > 0 && origin.Node != p.ID && p.Seen.Of(origin.Node) < origin.Stamp
}
