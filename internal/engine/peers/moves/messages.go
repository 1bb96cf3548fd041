package moves

import (
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file handles the Move message, which a connected peer sends before it has made the note, so that the rename
// appears here without delay. The message is queued as an exact note, which never enters the tree. It is tried once, in
// the turn in which it arrives, and succeeds only if both names are as the sender had them.
//
// Otherwise it stays queued for noteTime, so that later changes do not overtake the move, and the real note takes its
// place. If no note comes, or if following the note does not bring all moved entries, the sender is asked to announce
// the single entries (syncproto.Expand).

// A Move is a peer's move, known from its note or only from its message.
type Move struct {
	*reconcile.MoveNote
	Noted   bool           // the move has a note, which may still be on its way
	Horizon *merkle.Vector // the horizon of the node that made the move, if the message has it
	// Succeeded is true if another entry has taken over the old name, as in "mv site old; mv new site": see
	// successor.go.
	Succeeded bool
}

// IsMessage reports whether this node knows the move only from the Move message, which a peer sends ahead of the move's
// note.
func (m Move) IsMessage() bool { return m.Entry == nil }

// noteTime is how long a Move message waits for the announcement of the same move's note, which follows it.
const noteTime = 500 * time.Millisecond

// A message is a Move message that has arrived since the last call of ApplyQueued.
type message struct {
	*queued
	from *session.Peer
}

// completeMoves is the set of the moves whose entries are all known to be in the tree, so that a late message of one
// only needs an acknowledgement. The vector of seen stamps says the same of older moves, so add drops those from time
// to time. The zero value is empty.
type completeMoves struct {
	set  map[merkle.Component]bool
	kept int // the size of set after the last cleanup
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

// HandleMove queues the Move message m, which p has sent with the sequence number seq.
func (k *Manager) HandleMove(p *session.Peer, seq uint64, m Move) {
	q := k.queue[m.Path]
	switch {
	case q == nil && (k.complete.has(m.By) || m.Noted && m.In(k.Catalog.Seen())):
		p.Ack(seq)
		return
	case q == nil:
		q = &queued{Move: m, arrived: time.Now()}
		k.enqueue(q)
	case q.From != m.From || q.To != m.To:
		// Another move with the same stamp is queued, and the queue has room for only one of them.
		k.Sessions.Send(p, &syncproto.Expand{Seq: seq})
		return
	}
	q.senders = append(q.senders, sender{peer: p, seq: seq, ofMessage: true})
	k.untried = append(k.untried, message{q, p})
}

// TriedMessages reports whether ApplyQueued has run since the last Move message came from a peer.
func (k *Manager) TriedMessages() bool { return len(k.untried) == 0 }

// fitsMessage reports whether a move may be repeated from its Move message alone: the message has arrived in this turn,
// and the subtrees at both names are as the sender had them. A message has too little information to derive the
// versions of any other subtree.
func (k *Manager) fitsMessage(q *queued) bool {
	tree := &k.Catalog.Tree
	return q.retry.IsZero() && tree.State(q.From) == q.State && tree.State(q.To) == q.TargetState
}

// tryMessage repeats a peer's rename of which only the Move message has arrived, and not the note. It returns forNote
// if that is not possible.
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

// unnotedMoves are the peers' renames that this node has repeated from their Move messages alone, and whose notes have
// not arrived yet. Until they do, nothing in the tree shows where the old names have gone.
type unnotedMoves struct {
	reconcile.MoveNotes
	until time.Time // when this node stops waiting for the notes
}

// precedes reports whether a name of n is at or below a name of one of these moves, so that the two may compete.
func (u *unnotedMoves) precedes(n *reconcile.MoveNote) bool {
	return concerns(&u.MoveNotes, n.From) || concerns(&u.MoveNotes, n.To)
}

// WillMove reports whether p is about to move its version e of path, so that the caller should drop that version. It
// extends session.Manager.WillMove by the moves whose notes have not arrived here, and so could not be sent to p yet.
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

// endMessages deals with the Move messages whose renames could not be repeated, at the end of ApplyQueued. A message
// stays queued while the move's note is still expected. Otherwise it is dropped, and its senders are asked for the
// single entries.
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
		k.Loop.WakeIn(0) // Later notes may have waited for this message.
	}
}
