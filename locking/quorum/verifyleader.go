package quorum

import (
	"sync"
	"time"
)

// This file asks a follower whether it still follows this leader, for Quorum.Verify. The answer must be from after the
// call began, so a call never joins a round that is already running. It shares the next round with all calls that
// arrive meanwhile.

// leaderChecks merges concurrent checks of whether a peer follows this leader into one request. Streams to a peer are
// limited, and failing to get one would look as if the peer did not follow.
type leaderChecks struct {
	mu      sync.Mutex
	running bool
	next    *round // for callers that arrived since the last round began, or nil
}

// A round checks whether the peer follows the leader of term, at some moment after the round began.
type round struct {
	term    uint64
	done    chan struct{}
	follows bool // valid when done is closed
}

// join returns a round, one check of whether the peer follows this leader, that has not begun yet, and whether the
// caller must run it. The round's term is the highest that any of its callers has asked for.
func (c *leaderChecks) join(term uint64) (r *round, run bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.next == nil {
		c.next = &round{done: make(chan struct{})}
	}
	c.next.term = max(c.next.term, term)
	run, c.running = !c.running, true
	return c.next, run
}

// take returns the next check of the peer to run. If nobody waits for one, it returns nil and clears running.
func (c *leaderChecks) take() *round {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.next
	c.next, c.running = nil, r != nil
	return r
}

// heartbeatNow sends a heartbeat at once to a node that has lost its leader, if this node leads. The node may have been
// unreachable, and Raft backs off between retries.
func (t *transport) heartbeatNow(id NodeID) {
	term := t.host.leading()
	if term == 0 {
		return
	}
	p := t.peer(id)
	if _, run := p.checks.join(term); run {
		t.spawn(func() { t.runRounds(p) })
	}
}

// runRounds sends p one heartbeat after another to check that it follows this leader, for as long as callers wait for a
// new check.
func (t *transport) runRounds(p *peer) {
	for r := p.checks.take(); r != nil; r = p.checks.take() {
		q := &request{kind: kindAppend, term: r.term, next: uint64(t.interval().Milliseconds())}
		began := time.Now()
		a, err := t.call(p, q, nil, t.pace.short)
		if r.follows = err == nil && a.granted && a.term == r.term; r.follows {
			p.noteAcknowledged(q, began)
		}
		close(r.done)
	}
}
