package moves

import (
	"time"

	"resonate/internal/engine/peers/barriers"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
)

// An update renames a directory, and at once gives its name to another one, the successor. A peer could repeat the
// first rename at once, but the successor takes time to arrive, and meanwhile the peer would have neither. So the
// message of such a move says that it has a successor, and the move goes through these states:
//
//  1. This node asks the sender by a barrier to announce all new entries at the old name. Those may still be unread.
//  2. It fetches their contents. They cannot be applied yet, because the old directory is in their place. If the
//     successor comes by a second move, its files are applied under their former names instead.
//  3. It follows the move. The versions or the second move are resumed in the same turn.
//
// If the sender leaves before that, the move is dropped like any other, and the old directory stays.

// successorPoll is how often a move checks its successor. That may become complete later in a turn than the check.
const successorPoll = 50 * time.Millisecond

// A successorWait is the state of a move that waits for its successor.
type successorWait struct {
	asked     bool
	barrier   *barriers.Barrier
	announced time.Time // when the barrier has passed; later versions do not count, since a directory may go on growing
	missing   string
}

// awaitsSuccessor reports whether a move has to wait for its successor.
func (k *Manager) awaitsSuccessor(q *queued, now time.Time) bool {
	s, sender := &q.successor, q.senders[0].peer
	if !q.Succeeded || q.Withdrawn() || !k.Catalog.Tree.Get(q.From).IsDir() {
		return false
	}
	if !s.asked && sender.Compared { // a barrier would wait for the first comparison, and that for this move
		s.asked, s.barrier = true, k.Barriers.AskForNewEntries(sender, q.From)
	}
	if s.announced.IsZero() || !s.barrier.Passed() {
		s.announced = now
	}
	var sources []string
	for n := range k.Due.ToAbove(q.From) {
		sources = append(sources, n.From)
	}
	if s.missing = k.Host.FetchSuccessor(q.MoveNote, sources, s.announced); s.missing == "" && s.barrier.Passed() {
		return false
	}
	k.Loop.WakeIn(successorPoll)
	return true
}

// SuccessorWait returns the wait of a move for its successor, if path is at or below one of its names.
func (k *Manager) SuccessorWait(path string) (none reconcile.Wait) {
	for _, n := range k.Due.Sorted() {
		if q := k.queue[n.Path]; q.waitsFor == itsSuccessor && folder.Below(n.From, n.To)(path) {
			return reconcile.Wait{For: reconcile.ForSuccessor, Path: q.successor.missing}
		}
	}
	return none
}
