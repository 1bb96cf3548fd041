// Package synccheck asks the peers whether this node is in sync, instead of relying on what they have last sent.
//
// A session can look alive for half a minute after its network has gone, and equal trees say nothing of changes that a
// peer has not published. So "resonate wait" asks each peer, which confirms once this node has all its changes
// (answer.go). After the machine has slept, a peer counts as unchecked until it has answered (sleep.go). Nothing is
// sent at other times.
//
// The question is a barrier, which all releases answer when they have announced what is in their tree.
package synccheck

import (
	"context"
	"errors"
	"fmt"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/loop"
	"resonate/merkle"
	"resonate/syncproto"
)

const (
	retryPause = 250 * time.Millisecond // the delay before a peer that could not confirm is asked again
	repeatTime = 10 * time.Second       // an unanswered question is then repeated: an overloaded peer drops it
)

// A Host is what a Caller needs of its replica. The loop calls all methods except AwaitTaken.
type Host interface {
	// Send sends a message at once.
	Send(to *session.Peer, m syncproto.Message)
	// NewBarrierID returns a number that no other barrier of this node has.
	NewBarrierID() uint64
	// AwaitTaken returns nil when p has the changes that were made here so far, at and below a path. If they need a
	// user, or ctx ends, it returns what is missing.
	AwaitTaken(ctx context.Context, p *session.Peer, path string) error
}

// A Caller asks the peers of one replica whether it has all their changes, and answers the same question from them. It
// belongs to the replica's loop.
type Caller struct {
	loop     *loop.Loop
	sessions *session.Manager
	host     Host

	open      map[uint64]*question  // this node's, by ID
	answering map[*session.Peer]int // how many questions of each peer are being handled

	awake, woke time.Time // when the loop last ran; when it last did so after a sleep
	afterSleep  *Call     // asks the peers after a sleep; nil once all have answered
}

// New returns the Caller of a replica.
func New(l *loop.Loop, sessions *session.Manager, host Host) *Caller {
	return &Caller{
		loop: l, sessions: sessions, host: host,
		open: make(map[uint64]*question), answering: make(map[*session.Peer]int),
	}
}

// A Call asks each peer to confirm that this node has its changes (ForChanges), or only that it still answers
// (ForAnswer). It repeats the question until that peer confirms. If a peer reconnects, it is asked again.
type Call struct {
	caller    *Caller
	ask       syncproto.Barrier
	questions map[*session.Peer]*question
}

type question struct {
	peer    *session.Peer
	id      uint64
	next    time.Time // when it is sent again
	answer  *syncproto.Barrier
	missing error // nil: it is confirmed
}

var (
	errUnanswered = errors.New("it has not answered yet")
	errArriving   = errors.New("its changes have not all arrived yet")
)

// ForChanges begins a Call that a peer confirms when this node has its changes at and below a path. Call End later.
func (c *Caller) ForChanges(path string) *Call {
	return c.begin(syncproto.Barrier{Path: path, Below: true, Only: path != "", Confirm: true})
}

// ForAnswer begins a Call that any answer confirms. The answer follows the peer's announcements at and below a path.
func (c *Caller) ForAnswer(path string) *Call {
	return c.begin(syncproto.Barrier{Path: path, Below: path != "", Only: path != ""})
}

func (c *Caller) begin(ask syncproto.Barrier) *Call {
	return &Call{caller: c, ask: ask, questions: make(map[*session.Peer]*question)}
}

// End drops the open questions of a call, which may be nil.
func (call *Call) End() {
	if call == nil {
		return
	}
	for _, q := range call.questions {
		delete(call.caller.open, q.id)
	}
}

// Missing returns an error that names the first connected peer with a folder that has not confirmed the call, and why,
// or nil if all have. It asks the peers for which that is due.
func (call *Call) Missing() (first error) {
	peers := call.caller.sessions.Peers()
	for _, id := range merkle.SortedNodes(peers) {
		if !call.caller.hasFolder(peers[id]) {
			continue
		}
		if err := call.MissingFrom(peers[id]); err != nil && first == nil {
			first = fmt.Errorf("peer %s (%s): %w", peers[id].Name, id.Short(), err)
		}
	}
	return first
}

func (c *Caller) hasFolder(p *session.Peer) bool {
	return c.sessions.Compares(p) && !c.sessions.IsStore(p.ID)
}

// MissingFrom returns why a peer has not confirmed, or nil if it has. It asks the peer if that is due.
func (call *Call) MissingFrom(p *session.Peer) error {
	q, now := call.questions[p], time.Now()
	if q == nil {
		q = &question{peer: p, missing: errUnanswered}
		call.questions[p] = q
	}
	if q.missing != nil && q.answer != nil {
		if q.missing = nil; q.answer.Obstacle != "" {
			q.missing = errors.New(q.answer.Obstacle)
		}
	}
	if q.missing != nil && !now.Before(q.next) {
		call.send(q, now)
	}
	return q.missing
}

func (call *Call) send(q *question, now time.Time) {
	c, p := call.caller, q.peer
	if c.open[q.id] == nil { // otherwise a late answer is as good as a new one
		q.id, q.answer = c.host.NewBarrierID(), nil
		c.open[q.id] = q
	}
	ask := call.ask
	ask.ID, q.next = q.id, now.Add(repeatTime)
	p.Silence.Asked(now)
	c.host.Send(p, &ask)
}

// TakeAnswer handles a peer's answer to a barrier, if that is a question of this package.
func (c *Caller) TakeAnswer(p *session.Peer, m *syncproto.Barrier) {
	switch q := c.open[m.ID]; {
	case q == nil || q.peer != p:
	case m.Passed:
		delete(c.open, m.ID)
		q.answer, q.next = m, time.Now().Add(retryPause)
	case q.missing == errUnanswered:
		q.missing = errArriving
	}
}
