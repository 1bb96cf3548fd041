package session

import (
	"iter"
	"slices"
	"time"

	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file keeps a comparison from undoing a rename. If the old and the new name were compared before the peer has
// followed the move, they would look like a deletion and a new file, and the peer's edits would not move along.
//
// So a peer must get the note of a move before any entry of its two names. Notes are the first announcements of a
// session, and nothing overtakes them. A note is open from when it is queued until the peer acknowledges it. While a
// note is open, or this node has yet to follow one, comparisons skip its names. The skipped paths are postponed, and
// comparePostponed compares the trees again afterwards.

// moveNoteState tracks the notes of moves that a peer has yet to acknowledge, and the paths that comparisons have
// skipped because of moves.
type moveNoteState struct {
	openNotes map[string]bool // the paths of the notes that the peer has yet to acknowledge
	lastNote  string          // the path of the last note that was queued
	moves     []groupedMove   // the moves whose notes end the queue: see pushOperation

	// postponed is when a comparison first skipped a path that is being moved, or zero if no path waits to be compared
	// again.
	postponed   time.Time
	comparesDue bool // a note was dealt with since the last comparison began
	// noteAwaited is until when the next comparison waits for a move's note that has not arrived.
	noteAwaited time.Time
}

// AwaitNote records that the paths which were skipped because of a move wait for its note, which has not arrived. They
// are not compared again before until, unless a note is handled first.
func (p *Peer) AwaitNote(until time.Time) { p.noteAwaited = until }

// postponeTime is how long barriers wait for the comparison of paths that were skipped because they are being moved.
const postponeTime = time.Second

// announceNotes queues the notes of moves that a newly connected peer may lack.
func (s *Manager) announceNotes(p *Peer) {
	if p.IsStore || p.Root == s.tree.Root().State {
		return
	}
	for _, n := range s.o.Notes.Unseen(s.tree, p.Seen) {
		p.announceNote(n)
	}
}

// AnnounceNote queues a note for all peers except those that it came from.
func (s *Manager) AnnounceNote(n *reconcile.MoveNote, from []*Peer) {
	var first *Peer
	if len(from) > 0 {
		first = from[0]
	}
	s.forward(first, func(p *Peer) {
		if !slices.Contains(from, p) {
			p.announceNote(n)
		}
	})
}

// announceNote queues the note of a move for the peer. If the peer has yet to repeat the move, comparisons skip its two
// names until the peer acknowledges the note.
func (p *Peer) announceNote(n *reconcile.MoveNote) {
	if p.hides(n.Entry) {
		return
	}
	if p.Announce(n.Path, false); p.IsStore || p.SendOnly || n.In(p.Seen) {
		return
	}
	if p.openNotes == nil {
		p.openNotes = make(map[string]bool)
	}
	p.openNotes[n.Path], p.lastNote = true, n.Path
}

// HasNote records that the peer has handled the move note at path, so that comparisons no longer skip its names. It
// does nothing unless that note was waiting for the peer's acknowledgement.
func (a *moveNoteState) HasNote(path string) {
	if a.openNotes[path] {
		delete(a.openNotes, path)
		a.comparesDue = true
	}
}

// sendLevels answers a peer's request for levels of the tree. If notes have yet to be sent, the answer is queued behind
// them, so that the peer knows of the moves when it compares.
func (s *Manager) sendLevels(p *Peer, m *syncproto.AskLevels) {
	for _, answer := range syncproto.Answer(p.shown, m) {
		for i, l := range answer.List {
			answer.List[i].Items = slices.DeleteFunc(l.Items, func(item merkle.Item) bool { return s.work.Hides(merkle.Join(l.Dir, item.Name)) })
		}
		if !p.IsStore {
			answer.Shorten()
		}
		notesUnsent := len(p.openNotes) > 0 && (p.IsQueued(p.lastNote) || p.loading > 0)
		if notesUnsent && p.urgent < MaxUnanswered {
			p.QueueMessage(answer)
			s.FlushHeld(p)
		} else {
			s.Send(p, answer)
		}
	}
}

// WillMove reports whether the peer is about to move its version e of path, because of a note that it was sent. The
// caller then drops the version. If the peer does not follow, the next comparison finds it again.
func (s *Manager) WillMove(p *Peer, path string, e *merkle.Entry) bool {
	if len(p.openNotes) == 0 {
		return false
	}
	moves := e.Live() && s.mayGiveWay(p, path)
	for n := range s.o.Notes.FromAbove(path) {
		moves = moves || p.openNotes[n.Path] && !n.SeenBy(e)
	}
	if moves {
		s.Postpone(p)
	}
	return moves
}

// mayGiveWay reports whether the peer may have to move path because of competing moves. That is so if path is at or
// below the target of a move, this node has nothing at that target, and the peer has yet to acknowledge the note of a
// related move to another target.
func (s *Manager) mayGiveWay(p *Peer, path string) bool {
	for n := range s.o.Notes.ToAbove(path) {
		isOpen := func(k *reconcile.MoveNote) bool { return k.To != n.To && p.openNotes[k.Path] }
		if !s.tree.Get(n.To).Live() && slices.ContainsFunc(s.o.Notes.Nearby(n), isOpen) {
			return true
		}
	}
	return false
}

// Postpone records that a path of the peer's tree was skipped because of a move, so that the trees are compared again.
// It also sends the announcements that were held back.
func (s *Manager) Postpone(p *Peer) {
	if s.FlushHeld(p); p.postponed.IsZero() {
		p.postponed = time.Now()
	}
}

// CompareAfterNote schedules a new comparison of the paths that were skipped because they were being moved. Call it
// when this node has handled the note of a move.
func (s *Manager) CompareAfterNote() {
	for _, p := range s.peers {
		p.comparesDue = true
	}
}

// isMoving reports whether a path is at or below a name of a note that this node or the peer has yet to deal with.
func (s *Manager) isMoving(p *Peer, path string) bool {
	isOpen := func(n *reconcile.MoveNote) bool { return p.openNotes[n.Path] }
	for range s.o.DueNotes.FromAbove(path) {
		return true
	}
	for range s.o.DueNotes.ToAbove(path) {
		return true
	}
	for n := range s.o.Notes.FromAbove(path) {
		if isOpen(n) {
			return true
		}
	}
	for n := range s.o.Notes.ToAbove(path) {
		if slices.ContainsFunc(s.o.Notes.From(n.From), isOpen) { // n itself, or a competing move of the same source
			return true
		}
	}
	return s.mayGiveWay(p, path) || reconcile.IsNotePath(path) && s.o.DueNotes.Len() > 0
}

// withoutMoving removes from a step of the comparison the paths of moves that this node or the peer has yet to repeat,
// and has them compared later. A subtree that contains the target of a pending move is compared name by name instead of
// being requested whole.
func (s *Manager) withoutMoving(p *Peer, step *merkle.Step) {
	if len(p.openNotes)+s.o.DueNotes.Len() == 0 {
		return
	}
	skip := func(path string) bool {
		moving := s.isMoving(p, path)
		if moving {
			s.Postpone(p)
		}
		return moving
	}
	step.Subtrees = slices.DeleteFunc(step.Subtrees, func(dir string) bool {
		inParts := s.o.DueNotes.HasTargetBelow(dir)
		if inParts {
			step.Ask = append(step.Ask, merkle.BucketID{Dir: dir})
		}
		return inParts || skip(dir)
	})
	step.Ask = slices.DeleteFunc(step.Ask, func(at merkle.BucketID) bool { return skip(at.Dir) })
	step.Entries, step.Absent = slices.DeleteFunc(step.Entries, skip), slices.DeleteFunc(step.Absent, skip)
}

// comparePostponed compares the trees again if paths were skipped because of moves: when the notes of all moves are
// handled, or after postponeTime if some are. It also sets p.Compared after postponeTime, so that barriers do not wait
// for the remaining notes.
func (s *Manager) comparePostponed(p *Peer, now time.Time) {
	if p.openNotes != nil && p.Idle() { // a note that the peer already had is never sent or acknowledged
		p.openNotes, p.comparesDue = nil, true
	}
	if p.postponed.IsZero() || p.diff != nil {
		return
	}
	wait := postponeTime - now.Sub(p.postponed)
	awaitsNote := !p.comparesDue && now.Before(p.noteAwaited)
	if awaitsNote {
		s.loop.WakeIn(p.noteAwaited.Sub(now))
	}
	if allDone := len(p.openNotes)+s.o.DueNotes.Len() == 0 && !awaitsNote; allDone || p.comparesDue && wait <= 0 {
		p.diffed, p.caughtUp, p.noteAwaited = diffKey{}, noRoot, time.Time{}
		s.StartDiff(p)
		return
	}
	if wait > 0 {
		s.loop.WakeIn(wait)
	}
	p.Compared = p.Compared || !p.NeedsComparison() && (wait <= 0 || s.work.NotesAwaitChanges())
}

// UnqueueMoved removes the queued announcements of paths that are being moved. They would go out as deletions, ahead of
// the move. A peer that lacks their versions asks for the parts of the move.
func (s *Manager) UnqueueMoved(paths iter.Seq[string]) {
	for p := range s.Receivers() {
		if !p.IsStore && len(p.queued) > 0 {
			for _, path := range p.Unqueue(paths) {
				delete(p.withFiles, path)
			}
		}
	}
}
