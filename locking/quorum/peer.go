package quorum

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// This file has what the transport (transport.go) knows of each other voter: the idle streams to it, how far its log
// has been seen to reach, and what it has acknowledged.

// maxIdle limits the idle streams kept to a peer. Entries, heartbeats and votes are sent concurrently.
const maxIdle = 3

// peer is another voter, as a transport sees it.
type peer struct {
	id     NodeID
	wake   chan struct{} // wakes a heartbeat that waits in delayIdleHeartbeat
	checks leaderChecks  // pending checks of whether it follows this leader

	mu          sync.Mutex
	callers     int // streams that it has open to this node
	idleStreams []*outboundStream
	log         LogID // the log that it last announced
	mark        mark  // the furthest position seen of that log

	// What it has acknowledged as a follower in term.
	term          uint64
	lastHeartbeat time.Time     // when its last acknowledged heartbeat was sent
	next          time.Duration // the time until the next heartbeat, as the last one promised
	index         uint64
	knownCommit   uint64 // the commit index that it knows
}

// take removes and returns an idle stream to the peer, or nil if there is none.
func (p *peer) take() *outboundStream {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idleStreams) == 0 {
		return nil
	}
	l := p.idleStreams[len(p.idleStreams)-1]
	p.idleStreams = p.idleStreams[:len(p.idleStreams)-1]
	return l
}

func (p *peer) takeAll() []*outboundStream {
	p.mu.Lock()
	defer p.mu.Unlock()
	streams := p.idleStreams
	p.idleStreams = nil
	return streams
}

func newPeer(id NodeID) *peer { return &peer{id: id, wake: make(chan struct{}, 1)} }

// put keeps a stream for the next request, or closes it if enough are kept.
func (p *peer) put(t *transport, l *outboundStream) {
	p.mu.Lock()
	kept := len(p.idleStreams) < maxIdle
	if kept {
		p.idleStreams = append(p.idleStreams, l)
	}
	p.mu.Unlock()
	if !kept {
		t.drop(l)
	}
}

// setLog records the log that the peer has announced. If that is a new log, the furthest known position of the old one
// is forgotten.
func (p *peer) setLog(log LogID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.log != log {
		p.log, p.mark = log, mark{}
		p.lastHeartbeat = time.Time{}
	}
}

// seen returns the peer's log and its furthest known position.
func (p *peer) seen() (LogID, mark) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log, p.mark
}

func (p *peer) note(m mark) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mark = p.mark.join(m)
}

// noteAnswer advances the furthest known position of the peer's log from an answer: what the peer acknowledges is on
// its disk. Pre-votes are ignored, because their term has not begun yet.
func (p *peer) noteAnswer(q *request, a answer) {
	switch {
	case a.granted && (q.kind == kindAppend || q.kind == kindSnapshot):
		p.note(q.end(a.term))
	case q.kind == kindAppend, q.kind == kindVote:
		p.note(mark{term: a.term})
	}
}

// noteRequest advances the furthest known position of the peer's log from a request: candidates and leaders have stored
// the entries that they cite.
func (p *peer) noteRequest(q *request) {
	switch q.kind {
	case kindVote:
		p.note(mark{q.term, q.logTerm, q.index})
	case kindAppend:
		p.note(q.end(q.term))
	}
}

// end returns the position of a log in term that ends with the last entry that q carries or cites.
func (q *request) end(term uint64) mark {
	if n := len(q.entries); n > 0 {
		return mark{term, q.entries[n-1].Term, q.entries[n-1].Index}
	}
	return mark{term, q.logTerm, q.index}
}

// noteAcknowledged records that the peer, as a follower, answered a request that was sent at began.
func (p *peer) noteAcknowledged(q *request, began time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.term != q.term {
		p.term, p.lastHeartbeat, p.index, p.knownCommit = q.term, time.Time{}, 0, 0
	}
	if q.heartbeat() {
		p.lastHeartbeat, p.next = began, time.Duration(q.next)*time.Millisecond
		return
	}
	p.index = max(p.index, q.index+uint64(len(q.entries)))
	p.knownCommit = max(p.knownCommit, q.commit)
}

// forceHeartbeat makes sure that the next heartbeat is really sent, and soon.
func (p *peer) forceHeartbeat() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lastHeartbeat = time.Time{}
	signal(p.wake)
}

// skippableFor returns for how long a request without entries can be skipped, because the peer has recently answered in
// this term and already knows its content. It returns 0 if the request must be sent.
func (p *peer) skippableFor(q *request, interval time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.term != q.term || !q.heartbeat() && (q.index != p.index || q.commit > p.knownCommit) {
		return 0
	}
	return max(0, min(interval, p.next)-time.Since(p.lastHeartbeat))
}

// has reports whether the peer's log is the one at address, and contains the entry at index.
func (p *peer) has(address raft.ServerAddress, index uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log.String() == string(address) && p.mark.index >= index
}
