package quorum

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// maxIdle limits the idle streams kept to a peer. Entries, heartbeats and votes are sent concurrently.
const maxIdle = 3

// peer is another voter, as a transport sees it.
type peer struct {
	id    NodeID
	wake  chan struct{} // wakes a heartbeat that is waiting on credit
	waits leaderChecks  // pending checks of whether it follows this leader

	mu      sync.Mutex
	callers int // streams that it has open to this node
	lines   []*outboundStream
	log     LogID // the log that it last announced
	mark    mark  // the furthest position seen of that log

	// What it has acknowledged as a follower in term.
	term        uint64
	beat        time.Time     // when its last acknowledged heartbeat was sent
	next        time.Duration // the interval that this heartbeat promised
	index       uint64
	knownCommit uint64 // the commit index that it knows
}

func (p *peer) take() *outboundStream {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.lines) == 0 {
		return nil
	}
	l := p.lines[len(p.lines)-1]
	p.lines = p.lines[:len(p.lines)-1]
	return l
}

func (p *peer) takeAll() []*outboundStream {
	p.mu.Lock()
	defer p.mu.Unlock()
	lines := p.lines
	p.lines = nil
	return lines
}

func newPeer(id NodeID) *peer { return &peer{id: id, wake: make(chan struct{}, 1)} }

// put keeps a line for the next request, or drops it if enough are kept.
func (p *peer) put(t *transport, l *outboundStream) {
	p.mu.Lock()
	kept := len(p.lines) < maxIdle
	if kept {
		p.lines = append(p.lines, l)
	}
	p.mu.Unlock()
	if !kept {
		t.drop(l)
	}
}

// met records the log that the peer announced.
func (p *peer) met(log LogID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.log != log {
		p.log, p.mark = log, mark{}
		p.beat = time.Time{}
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

// noteAnswer updates the peer's mark from an answer: what it acknowledges is on its disk. Pre-votes are ignored,
// because their term has not begun yet.
func (p *peer) noteAnswer(q *request, a answer) {
	switch {
	case a.granted && (q.kind == kindAppend || q.kind == kindSnapshot):
		p.note(q.end(a.term))
	case q.kind == kindAppend, q.kind == kindVote:
		p.note(mark{term: a.term})
	}
}

// noteRequest updates the peer's mark from a request: candidates and leaders have stored the entries that they cite.
func (p *peer) noteRequest(q *request) {
	switch q.kind {
	case kindVote:
		p.note(mark{q.term, q.logTerm, q.index})
	case kindAppend:
		p.note(q.end(q.term))
	}
}

// end returns the mark of a log in term that ends with the last entry that q carries or cites.
func (q *request) end(term uint64) mark {
	if n := len(q.entries); n > 0 {
		return mark{term, q.entries[n-1].Term, q.entries[n-1].Index}
	}
	return mark{term, q.logTerm, q.index}
}

// heard records that the peer, as a follower, answered a request that was sent at began.
func (p *peer) heard(q *request, began time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.term != q.term {
		p.term, p.beat, p.index, p.knownCommit = q.term, time.Time{}, 0, 0
	}
	if q.heartbeat() {
		p.beat, p.next = began, time.Duration(q.next)*time.Millisecond
		return
	}
	p.index = max(p.index, q.index+uint64(len(q.entries)))
	p.knownCommit = max(p.knownCommit, q.commit)
}

// forceHeartbeat makes sure that the next heartbeat is really sent, and soon.
func (p *peer) forceHeartbeat() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.beat = time.Time{}
	signal(p.wake)
}

// onCredit returns for how long a request without entries can be skipped, because the peer has recently answered in
// this term and already knows its content. It returns 0 if the request must be sent.
func (p *peer) onCredit(q *request, interval time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.term != q.term || !q.heartbeat() && (q.index != p.index || q.commit > p.knownCommit) {
		return 0
	}
	return max(0, min(interval, p.next)-time.Since(p.beat))
}

// has reports whether the peer's log is the one at address, and contains the entry at index.
func (p *peer) has(address raft.ServerAddress, index uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log.String() == string(address) && p.mark.index >= index
}
