package moves

import (
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/syncproto"
)

// A connected peer sends a move as a message, before it has made the note. The message is queued as an exact note that
// never enters the tree, and is tried once, in the same turn. If that fails, it keeps the place for the real note.
// Its sender is asked for the single entries if there is no note, or if following that leaves something out.

// A Move is a queued move.
type Move struct {
	*reconcile.MoveNote
	Noted     bool           // it has a note, or that is on its way
	Horizon   *merkle.Vector // the mover's, if its message has that
	Succeeded bool           // its message says that something has taken over the old name: see successor.go
}

// IsMessage reports whether only the message of the move has arrived.
func (m Move) IsMessage() bool { return m.Entry == nil }

// noteTime is how long a message waits for its note to be announced.
const noteTime = 500 * time.Millisecond

// A message has arrived in this turn.
type message struct {
	*queued
	from *session.Peer
}

// completeMoves are the moves of which this run knows that the tree has all that they have moved. That goes without
// saying for those that the node has seen, so they are dropped from time to time. The zero value is empty.
type completeMoves struct {
	set  map[merkle.Component]bool
	kept int // how many were left the last time
}

func idOf(by reconcile.Author) merkle.Component {
	return merkle.Component{Node: by.Node, Stamp: by.Stamp}
}

func (c *completeMoves) has(by reconcile.Author) bool { return c.set[idOf(by)] }

func (c *completeMoves) drop(by reconcile.Author) { delete(c.set, idOf(by)) }

func (c *completeMoves) add(by reconcile.Author, seen merkle.Vector) {
	if c.set == nil || len(c.set) >= 2*c.kept+manyNotes {
		unseen := make(map[merkle.Component]bool)
		for id := range c.set {
			if seen.Of(id.Node) < id.Stamp {
				unseen[id] = true
			}
		}
		c.set, c.kept = unseen, len(unseen)
	}
	c.set[idOf(by)] = true
}

// HandleMove takes a peer's message of a move, whose number is seq.
func (k *Manager) HandleMove(p *session.Peer, seq uint64, m Move) {
	q := k.queue[m.Path]
	switch {
	case q == nil && (k.complete.has(m.By) || m.Noted && m.In(k.Catalog.Seen())):
		p.Ack(seq)
		return
	case q == nil:
		q = &queued{Move: m, arrived: time.Now()}
		k.enqueue(q)
	case q.From != m.From || q.To != m.To: // two moves with one stamp
		k.Sessions.Send(p, &syncproto.Expand{Seq: seq})
		return
	}
	q.senders = append(q.senders, sender{peer: p, seq: seq, ofMessage: true})
	k.untried = append(k.untried, message{q, p})
}

// TriedMessages reports whether ApplyQueued has run since the last message came.
func (k *Manager) TriedMessages() bool { return len(k.untried) == 0 }

// fitsMessage reports whether a message may be tried. It tells the result only if both names are as the mover had them.
func (k *Manager) fitsMessage(q *queued) bool {
	tree := &k.Catalog.Tree
	return q.retry.IsZero() && tree.State(q.From) == q.State && tree.State(q.To) == q.TargetState
}

// tryMessage is try for a message.
func (k *Manager) tryMessage(q *queued, prepared func() bool) obstacle {
	if q.Succeeded || !k.fitsMessage(q) || k.Host.Delays(q.Move) {
		return forNote
	}
	plan := reconcile.Follow(q.MoveNote, k.follower())
	if plan.Verdict != reconcile.Rename {
		return forNote
	}
	if err := k.follow(q, plan, prepared()); err != nil {
		k.Log.Debug("cannot follow the message of a move", "from", q.From, "to", q.To, "cause", err)
		return forNote
	}
	if q.Noted && k.Notes.Get(q.Path) == nil {
		k.unnoted.Put(q.MoveNote)
		k.unnoted.until = time.Now().Add(noteTime)
	}
	return noObstacle
}

// unnotedMoves are the messages that were followed, and whose notes are yet to come. Until then nothing shows where
// the old names have gone.
type unnotedMoves struct {
	reconcile.MoveNotes
	until time.Time // when they are given up
}

// precedes reports whether one of them shares a name with n, so that n may compete with it.
func (u *unnotedMoves) precedes(n *reconcile.MoveNote) bool {
	return concerns(&u.MoveNotes, n.From) || concerns(&u.MoveNotes, n.To)
}

// WillMove is session.Manager.WillMove, also for the moves whose notes this node cannot pass on yet.
func (k *Manager) WillMove(p *session.Peer, path string, e *merkle.Entry) bool {
	for n := range k.unnoted.FromAbove(path) {
		if !n.SeenBy(e) && time.Now().Before(k.unnoted.until) {
			k.Sessions.Postpone(p)
			p.AwaitNote(k.unnoted.until)
			return true
		}
	}
	return k.Sessions.WillMove(p, path, e)
}

// endMessages lets the messages that were not followed wait for their notes, and ends those for which none comes.
func (k *Manager) endMessages(now time.Time) {
	for _, m := range k.untried {
		if !m.complete {
			k.Host.Postponed(m.MoveNote, m.from)
		}
	}
	if k.untried = nil; !now.Before(k.unnoted.until) {
		k.unnoted = unnotedMoves{}
	}
	for _, n := range k.Due.Sorted() {
		q := k.queue[n.Path]
		if !q.IsMessage() {
			continue
		}
		q.retry = q.arrived.Add(noteTime)
		if q.Noted && k.Notes.Get(q.Path) == nil && now.Before(q.retry) {
			k.Loop.WakeIn(q.retry.Sub(now))
			continue
		}
		k.finish(q)
		k.Loop.WakeIn(0) // for the notes behind it
	}
}
