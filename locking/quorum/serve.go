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

// maxCallers bounds the streams that one peer has open to this node.
const maxCallers = 8

// caller is a peer at the other end of a stream that it opened.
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
	if t.credit.lost(c) {
		t.ask(c.id)
	}
}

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
	if !t.welcome(p, c) {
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
		if (q.kind == kindVote || q.kind == kindPreVote) && t.host.expelled(c.id) {
			return // it reconnects, and the greeting says why it gets no votes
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

// welcome exchanges greetings, within the short timeout.
func (t *transport) welcome(p *peer, c *caller) bool {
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
	case g.table == t.table && t.host.expelled(c.id):
		own.removed, own.refusal = true, "the sender is not a voter of this table"
	default:
		if err := t.compare(p, &g); err != nil {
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
		return t.follow(c, q)
	case kindPreVote:
		return t.consider(c, q)
	case kindVote:
		return t.vote(c, q)
	case kindSnapshot:
		return t.install(c, q)
	case kindAlive:
		t.forceHeartbeats()
		t.distrust()
		return answer{}, nil
	}
	if !lists(t.host.configuration(), c.id) {
		return answer{}, errors.New("the sender is not a voter here")
	}
	return answer{}, t.campaign(c.id, c.log)
}

// campaign starts an election at once, at the request of the given node.
func (t *transport) campaign(id NodeID, log LogID) error {
	t.credit.void() // so that a failed election is retried after the usual timeout
	_, err := t.submit(&raft.TimeoutNowRequest{RPCHeader: t.header(id, log)}, nil)
	return err
}

// follow passes a leader's AppendEntries request to Raft.
func (t *transport) follow(c *caller, q *request) (answer, error) {
	if len(q.entries) > 0 {
		t.touch()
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
		t.credit.give(c, min(time.Duration(min(q.next, 1<<20))*time.Millisecond, t.pace.idle))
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

// confirm returns nil if a majority of the voters follows this leader in term, at some moment after the call began. If
// a concurrent caller asks for a later term, the result may be for that term.
func (t *transport) confirm(ctx context.Context, term uint64) error {
	voters := t.host.voters()
	others := without(voters, t.node)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	follows := make(chan bool, len(others))
	for _, id := range others {
		p := t.peer(id)
		r, run := p.waits.join(term)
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
