package moves

import (
	"time"

	"resonate/internal/engine/peers/barriers"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/syncproto"
)

// A deployment may rename a directory and at once give its name to another one, the successor, as in "mv site old; mv
// new site". This node could repeat the first rename at once, but the successor takes time to arrive, and meanwhile the
// name would not exist. So the Move message says that there is a successor, and the move waits in these steps:
//
//   1. This node asks the sender, by a barrier, to announce all new entries at the old name, which it may not have
//      read yet. If the successor comes by a second move whose source differs here, this node first asks for the
//      single entries of that move, because the sender no longer has them under their former names.
//   2. It fetches their contents. They cannot be applied yet, because the old directory is in their place.
//   3. It follows the move. The successor's versions, or the second move, are resumed in the same turn.
//
// If the sender disconnects before step 3, the move is dropped like any other, and the old directory stays. If the
// sender deletes the renamed directory, which withdraws the note, the move still waits for the successor, but is then
// not followed.

// successorPoll is how often a waiting move checks whether the directory that takes over its old name has arrived. It
// has to poll, because that directory may become complete later in the same turn, and nothing would then wake the loop.
const successorPoll = 50 * time.Millisecond

// A successorWait is the state of a peer's move that waits for its successor: the directory that takes over the old
// name, as in "mv site old; mv new site".
type successorWait struct {
	asked, passed bool
	barrier       *barriers.Barrier
	// announced is when the barrier passed. Later versions are not awaited, because a directory may go on growing.
	announced  time.Time
	expanded   bool                // the single entries of a second move were requested
	withdrawal *reconcile.MoveNote // the note, if its author has withdrawn it meanwhile
	missing    string
}

// awaitsSuccessor takes the next step of fetching the directory that takes over the old name of q, and reports whether
// the move must still wait for it.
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
	// Before the first comparison has ended, a barrier would deadlock: it waits for the comparison, which waits for
	// this move.
	if !s.asked && sender.Compared {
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

// askForEntries asks the senders of a Move message to announce the single entries of that move. finish answers the same
// message again later, which the senders ignore.
func (k *Manager) askForEntries(q *queued) {
	for _, s := range q.senders {
		if s.ofMessage {
			k.Sessions.Send(s.peer, &syncproto.Expand{Seq: s.seq})
		}
	}
}

// SuccessorWait returns the wait of a peer's move for the directory that takes over its old name, if path is at or
// below one of the move's two names.
func (k *Manager) SuccessorWait(path string) (none reconcile.Wait) {
	for _, n := range k.Due.Sorted() {
		if q := k.queue[n.Path]; q.waitsFor == forSuccessor && folder.Below(n.From, n.To)(path) {
			return reconcile.Wait{For: reconcile.ForSuccessor, Path: q.successor.missing}
		}
	}
	return none
}
