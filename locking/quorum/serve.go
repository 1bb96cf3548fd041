package quorum

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"
)

// This file is the receiving side of the transport (transport.go). It accepts a peer's streams, checks their greetings,
// and passes their requests to Raft.

// maxCallers bounds the streams that one peer has open to this node.
const maxCallers = 8

// A caller is a stream that a peer has opened to this node, with the identity of that peer and of its log.
type caller struct {
	id  NodeID
	log LogID
	s   io.ReadWriteCloser
	r   *bufio.Reader
}

// accept serves a stream that a peer opened, until either side closes it.
func (t *transport) accept(id NodeID, s io.ReadWriteCloser) error {
	c := &caller{id: id, s: s, r: bufio.NewReader(s)}
	p := t.peer(id)
	if !p.enter() {
		return fmt.Errorf("node %s has %d streams open already", id, maxCallers)
	}
	if !t.track(s) || !t.spawn(func() {
		defer p.leave()
		defer t.drop(s)
		defer t.callerClosed(c)
		t.serve(p, c)
	}) {
		p.leave()
		return errStopped
	}
	return nil
}

// callerClosed handles the end of a caller's stream. If it was the leader's, the leader has died or must prove that it
// is alive.
func (t *transport) callerClosed(c *caller) {
	if t.lease.lost(c) {
		t.sendAliveProbe(c.id)
	}
}

// enter counts a stream that the peer has opened. It returns false if the peer has too many.
func (p *peer) enter() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.callers == maxCallers {
		return false
	}
	p.callers++
	return true
}

func (p *peer) leave() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.callers--
}

// serve answers a caller's requests. A malformed request closes the stream.
func (t *transport) serve(p *peer, c *caller) {
	if !t.acceptGreeting(p, c) {
		return
	}
	for {
		b, err := readFrame(c.r, maxRequest)
		if err != nil {
			return
		}
		q, err := decodeRequest(b)
		if err != nil {
			writeFrame(c.s, (&answer{reason: err.Error()}).encode())
			return
		}
		if (q.kind == kindVote || q.kind == kindPreVote) && t.host.hasRemoved(c.id) {
			return // the caller reconnects, and learns from the greeting that it was removed
		}
		p.noteRequest(q)
		a, err := t.answer(c, q)
		if err != nil {
			a = answer{reason: err.Error()}
		}
		if t.ctx.Err() != nil || writeFrame(c.s, a.encode()) != nil {
			return
		}
		if q.kind == kindSnapshot && err != nil {
			return // the rest of the stream may be snapshot data
		}
	}
}

// acceptGreeting exchanges the first messages of a stream that a peer has opened, which name the table and the logs. It
// reports whether the stream may be used.
func (t *transport) acceptGreeting(p *peer, c *caller) bool {
	late := time.AfterFunc(t.pace.short, func() { c.s.Close() })
	defer late.Stop()
	b, err := readFrame(c.r, maxGreeting)
	if err != nil {
		return false
	}
	g, err := decodeGreeting(b)
	if err != nil {
		return false
	}
	own := greeting{table: t.table, log: t.log}
	own.seenLog, own.seen = p.seen()
	switch {
	case g.table == t.table && t.host.hasRemoved(c.id):
		own.removed, own.refusal = true, "the sender is not a voter of this table"
	default:
		if err := t.checkGreeting(p, &g); err != nil {
			own.refusal = err.Error()
		}
	}
	c.log = g.log
	return writeFrame(c.s, own.encode()) == nil && own.refusal == ""
}

// answer dispatches a request and returns its answer.
func (t *transport) answer(c *caller, q *request) (answer, error) {
	switch q.kind {
	case kindAppend:
		return t.handleAppend(c, q)
	case kindPreVote:
		return t.handlePreVote(c, q)
	case kindVote:
		return t.vote(c, q)
	case kindSnapshot:
		return t.handleSnapshot(c, q)
	case kindAlive:
		t.forceHeartbeats()
		t.probeLeader()
		return answer{}, nil
	}
	if !lists(t.host.configuration(), c.id) {
		return answer{}, errors.New("the sender is not a voter here")
	}
	return answer{}, t.campaign(c.id, c.log)
}

// campaign starts an election at once, at the request of the given node.
func (t *transport) campaign(id NodeID, log LogID) error {
	t.lease.revoke() // so that a failed election is retried after the usual timeout
	_, err := t.submit(&raft.TimeoutNowRequest{RPCHeader: t.header(id, log)}, nil)
	return err
}

// handleAppend passes a leader's AppendEntries request to Raft, and presumes the leader alive for longer if Raft
// accepts it.
func (t *transport) handleAppend(c *caller, q *request) (answer, error) {
	if len(q.entries) > 0 {
		t.markActive()
	}
	if q.index > 0 {
		q = q.after(t.host.compacted())
	}
	r, err := t.submit(&raft.AppendEntriesRequest{
		RPCHeader: t.header(c.id, c.log), Term: q.term,
		PrevLogEntry: q.index, PrevLogTerm: q.logTerm, Entries: q.entries, LeaderCommitIndex: q.commit,
	}, nil)
	a, ok := r.(*raft.AppendEntriesResponse)
	if err != nil || !ok {
		return answer{}, err
	}
	if a.Success {
		t.lease.extend(c, min(time.Duration(min(q.next, 1<<20))*time.Millisecond, t.pace.idle))
	}
	return answer{term: a.Term, lastIndex: a.LastLog, granted: a.Success, noBackoff: a.NoRetryBackoff}, nil
}

// submit passes a request to Raft's loop and waits for the response.
func (t *transport) submit(command any, data io.Reader) (any, error) {
	done := make(chan raft.RPCResponse, 1)
	select {
	case t.requests <- raft.RPC{Command: command, Reader: data, RespChan: done}:
	case <-t.ctx.Done():
		return nil, errStopped
	}
	select {
	case r := <-done:
		return r.Response, r.Error
	case <-t.ctx.Done():
		return nil, errStopped
	}
}

// confirmLeadership returns nil if a majority of the voters follows this leader in term, at some moment after the call
// began. If a concurrent caller asks for a later term, the result may be for that term.
func (t *transport) confirmLeadership(ctx context.Context, term uint64) error {
	voters := t.host.voters()
	others := without(voters, t.node)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	follows := make(chan bool, len(others))
	for _, id := range others {
		p := t.peer(id)
		r, run := p.checks.join(term)
		if run && !t.spawn(func() { t.runRounds(p) }) {
			return errStopped
		}
		if !t.spawn(func() {
			select {
			case <-r.done:
				follows <- r.follows
			case <-ctx.Done():
			}
		}) {
			return errStopped
		}
	}
	need, left := len(voters)/2, len(others) // not counting this node
	for need > 0 && left >= need {
		select {
		case ok := <-follows:
			left--
			if ok {
				need--
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	if need > 0 {
		return errNoMajority
	}
	return nil
}
