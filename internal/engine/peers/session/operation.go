package session

import (
	"iter"
	"slices"
	"strings"
	"time"

	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file queues changes that cover several paths (see announce.go for the queue). An operation moves or deletes a
// subtree with one message, from which the peer derives the entries. A peer whose subtree differs asks for the single
// entries instead (expand). A batch is a run of announcements that the peer applies only when it has all of them.

// An Operation is a move, or a recursive deletion, of a path and everything below it. It is sent as one message.
type Operation struct {
	From, To        string      // To is empty for a deletion
	State, Replaced merkle.Hash // the hashes of the subtrees at From and To, before the operation
	By              reconcile.Author
	Noted           bool // the announcement of the move's note follows
	// Horizon is the horizon of the node that made the move, or nil: see syncproto.Move.
	Horizon *merkle.Vector
	// Succeeded is true if another entry has taken over the old name: see syncproto.Move.
	Succeeded bool
}

// AnnounceOperation queues an operation for all peers except the one that it came from.
func (s *Manager) AnnounceOperation(op *Operation, from *Peer) {
	edit := s.isEdit(op.From, Changed)
	s.forward(from, func(p *Peer) {
		if !p.SendOnly && !p.arrival.Follows(merkle.Component{Node: op.By.Node, Stamp: op.By.Stamp}) {
			p.pushOperation(outgoing{op: op, urgent: edit})
		}
	})
}

// maxMoveGroup is how many moves are sent ahead of their notes.
const maxMoveGroup = 128

// A groupedMove is one of a run of queued moves whose notes are together at the end of the queue.
type groupedMove struct{ note, from, to string }

// pushOperation queues a move or a recursive deletion. A peer applies consecutive moves in one turn and with one sync
// to disk, but a note between two moves ends the run. So a move is inserted ahead of the notes of the moves just before
// it.
func (a *outbox) pushOperation(o outgoing) {
	if !a.joinsMoves(o.op) {
		a.moves = nil
	}
	a.push(o)
	tail := a.out[len(a.out)-1-len(a.moves):]
	copy(tail[1:], tail)
	if tail[0] = o; o.op.Noted {
		a.moves = append(a.moves, groupedMove{reconcile.NotePath(o.op.By), o.op.From, o.op.To})
	}
}

// joinsMoves reports whether op is a move that may go ahead of the notes of the moves that were queued just before it:
// nothing else was queued since, and it depends on none of those moves.
func (a *outbox) joinsMoves(op *Operation) bool {
	first := len(a.out) - len(a.moves)
	if !op.Noted || first < 0 || len(a.moves) == maxMoveGroup {
		return false
	}
	concerns := func(name string) bool { return nested(name, op.From) || nested(name, op.To) }
	for i, m := range a.moves {
		if a.out[first+i].path != m.note || concerns(m.from) || concerns(m.to) {
			return false
		}
	}
	return true
}

// nested reports whether two paths are equal, or one is below the other.
func nested(a, b string) bool {
	if len(a) > len(b) {
		a, b = b, a
	}
	return strings.HasPrefix(b, a) && (len(a) == len(b) || b[len(a)] == '/')
}

// message returns the Move or RemoveAll message for o, with the sequence number seq.
func (o *Operation) message(seq uint64) syncproto.Message {
	by, state := o.By, o.State
	var uncertain *syncproto.Uncertain
	if u := by.Uncertain; u.First != 0 {
		uncertain, state = &syncproto.Uncertain{State: state, Since: u.Since, First: u.First}, merkle.Hash{}
	}
	if o.To == "" {
		return &syncproto.RemoveAll{
			Seq: seq, Path: o.From, State: state, Author: by.Node, Stamp: by.Stamp, Token: by.Token, Uncertain: uncertain,
		}
	}
	return &syncproto.Move{
		Seq: seq, From: o.From, To: o.To, State: state, TargetState: o.Replaced, Author: by.Node, Stamp: by.Stamp, Token: by.Token,
		Uncertain: uncertain, Behind: by.Behind, Noted: o.Noted, Horizon: o.Horizon, Succeeded: o.Succeeded,
	}
}

// expand replaces the operation seq, which the peer could not apply, by an announcement of each entry that it has
// changed. The new names go first, so that the peer always has a file under one of its two names.
func (s *Manager) expand(p *Peer, seq uint64) {
	u, ok := p.unacked[seq]
	if !ok || u.op == nil {
		return
	}
	p.acked(seq)
	for _, top := range []string{u.op.To, u.op.From} {
		if top == "" {
			continue
		}
		p.Announce(top, false)
		for path := range s.tree.All(top) {
			p.Announce(path, false)
		}
	}
	s.LastChange = time.Now()
	s.Pump(p)
}

// AnnounceBatch calls announce, which queues at most n changes. If n is at least 2, it marks them as a batch, which a
// peer applies only when it has all of them. from is a peer that the batch came from, or nil. For unordered, see
// syncproto.Batch.
func (s *Manager) AnnounceBatch(by reconcile.Author, unordered bool, n int, from *Peer, announce func()) {
	if n < 2 {
		announce()
		return
	}
	boundary := func(end bool) {
		queue := func(p *Peer) {
			if !p.SendOnly {
				p.push(outgoing{batch: &syncproto.Batch{Author: by.Node, Stamp: by.Stamp, End: end, Unordered: unordered}})
			}
		}
		if s.forward(from, queue); from != nil {
			queue(from) // the source may be sent parts of the batch that came from other peers
		}
	}
	boundary(false)
	announce()
	boundary(true)
}

// Unqueue removes the queued announcements of paths, and returns the paths that had one.
func (a *outbox) Unqueue(paths iter.Seq[string]) (queued []string) {
	for path := range paths {
		if _, ok := a.queued[path]; ok {
			queued = append(queued, path)
			delete(a.queued, path)
			a.takeEdit(path)
			a.noteDequeued(path)
		}
	}
	if len(queued) > 0 {
		a.out = slices.DeleteFunc(a.out, func(o outgoing) bool {
			_, still := a.queued[o.path]
			return !o.isMessage() && !still
		})
	}
	return queued
}
