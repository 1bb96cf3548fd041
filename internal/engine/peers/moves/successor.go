package moves

import (
	"time"

	"resonate/internal/engine/peers/barriers"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/syncproto"
)

// An update renames a directory, and at once gives its name to another one, the successor. A peer could repeat the
// first rename at once, but the successor takes time to arrive, and meanwhile the peer would have neither. So the
// message of such a move says that it has a successor, and the move goes through these states:
//
//  1. This node asks the sender by a barrier to announce all new entries at the old name. Those may still be unread.
//     If the successor comes by a second move, and is not complete here, it first asks for the entries of that move:
//     the sender no longer has them under their former names.
//  2. It fetches their contents. They cannot be applied yet, because the old directory is in their place.
//  3. It follows the move. The versions or the second move are resumed in the same turn.
//
// If the sender leaves before that, the move is dropped like any other, and the old directory stays. If it deletes the
// old directory, and so withdraws the note, the move goes on waiting, and is then not followed.

// successorPoll is how often a move checks its successor. That may become complete later in a turn than the check.
const successorPoll = 50 * time.Millisecond

// A successorWait is the state of a move that waits for its successor.
type successorWait struct {
	asked, passed bool
	barrier       *barriers.Barrier
	announced     time.Time           // when the barrier has passed; later versions do not count, since a directory may go on growing
	expanded      bool                // the entries of a second move were asked for
	withdrawal    *reconcile.MoveNote // the note, if its author has withdrawn it meanwhile
	missing       string
}

// awaitsSuccessor reports whether a move has to wait for its successor.
func (k *Manager) awaitsSuccessor(q *queued) bool {
	s, sender := &q.successor, q.senders[0].peer
	if !q.Succeeded || q.Withdrawn() || !k.Catalog.Tree.Get(q.From).IsDir() {
		return false
	}
	for n := range k.Due.ToAbove(q.From) {
		if !s.expanded && k.Catalog.Tree.State(n.From) != n.State {
			k.askForEntries(k.queue[n.Path])
			s.expanded, s.asked, s.passed = true, false, false
		}
	}
	if !s.asked && sender.Compared { // a barrier would wait for the first comparison, and that for this move
		s.asked, s.barrier = true, k.Barriers.AskForNewEntries(sender, q.From)
	}
	if !s.passed {
		s.passed, s.announced = s.barrier.Passed(), time.Now()
	}
	if s.missing = k.Host.FetchSuccessor(q.MoveNote, s.announced); s.missing == "" && s.passed {
		return false
	}
	k.Loop.WakeIn(successorPoll)
	return true
}

// askForEntries asks the senders of a move's message to announce its entries. They ignore a later second answer.
func (k *Manager) askForEntries(q *queued) {
	for _, s := range q.senders {
		if s.ofMessage {
			k.Sessions.Send(s.peer, &syncproto.Expand{Seq: s.seq})
		}
	}
}

// SuccessorWait returns the wait of a move for its successor, if path is at or below one of its names.
func (k *Manager) SuccessorWait(path string) (none reconcile.Wait) {
	for _, n := range k.Due.Sorted() {
		if q := k.queue[n.Path]; q.waitsFor == forSuccessor && folder.Below(n.From, n.To)(path) {
			return reconcile.Wait{For: reconcile.ForSuccessor, Path: q.successor.missing}
		}
	}
	return none
}
