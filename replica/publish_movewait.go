package replica

import (
	"cmp"
	"maps"
	"time"

	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/disk/renames"
)

// A move may have to wait: for the lock service, for its locks, or for its new directory. The
// changes below both of its names wait with it, and the files that it has taken along are not read. When it ends, as
// one operation or not, its target is examined again.

// maxMoveWait is how long a move waits for other changes. These may in turn wait for its parts, as in a repository.
const maxMoveWait = 10 * time.Second

// A moveOutcome is the result of an attempt to publish a move.
type moveOutcome int

const (
	moveWaits     moveOutcome = iota
	moveLacksLock             // which it has not requested yet
	movePublished
	moveOutdated // the disk or the tree has changed, and its target may be that of another move
	moveInParts  // its deletions and creations are published, each under its own lock
)

// tendMoves publishes the moves that need not wait any more.
func (r *Replica) tendMoves(now time.Time) {
	if !r.renames.AnyMove() {
		return
	}
	moves := r.renames.Moves()
	r.publishParents(moves...)
	var ended, lacking []*renames.Pair
	manyEdited := r.manyEdited(moves)
	for _, m := range moves {
		if m.Route != renames.AsMove { // an earlier move has taken its old name along
			continue
		}
		outcome := moveInParts
		if !m.Edited || !manyEdited {
			outcome = r.tryMove(m, now)
		}
		switch outcome {
		case moveWaits:
		case moveLacksLock:
			lacking = append(lacking, m)
		default:
			r.endMove(m, outcome)
			ended = append(ended, m)
		}
	}
	r.permits.AskMoves(lacking, r.movedScopes, now)
	if len(ended) > 0 {
		r.scanAfterMoves(ended)
		r.matchRenames()
		r.reviewUnread()
		r.nextFlush = time.Time{}
		r.loop.WakeIn(0)
	}
}

// endMove gives a move that no longer waits its last route.
func (r *Replica) endMove(m *renames.Pair, outcome moveOutcome) {
	if outcome != movePublished {
		if r.foundGone(m.From) {
			r.noteMoveInParts(m.From, m.To)
		}
		route := renames.InParts
		if outcome == moveOutdated {
			route = renames.Apart
		}
		r.renames.SetRoute(m, route)
		return
	}
	r.renames.SetRoute(m, renames.Published)
	if expanded := r.goneDirs.byPath[m.From] == nil; expanded { // files may have left it, whose new names wait
		r.foundGoneBelow(m.To, m.Scan)
	}
	if c := r.at(m.From).change; c != nil && c.disk.Kind == merkle.Dir { // what looked unchanged in the other directory is new now
		r.scanUnreported(m.From)
	}
}

// manyEdited reports whether so many files were both rewritten and renamed that they may be a burst. The guard then has
// to judge their deletions, or the peers' files would be renamed before it holds anything.
func (r *Replica) manyEdited(moves []*renames.Pair) bool {
	w := reconcile.Waiting{Total: r.review.Files}
	for _, m := range moves {
		if m.Edited {
			w.Deletions++
		}
	}
	return r.guard.Many(w)
}

// tryMove publishes a waiting move if it can.
func (r *Replica) tryMove(m *renames.Pair, now time.Time) moveOutcome {
	locks := r.permits.State(now)
	switch {
	case !r.hasLeftName(m):
		return moveOutdated
	case r.provisionalDirAt(m.To) != "":
		if r.renames.InCycle(m) {
			return moveOutdated
		}
		return moveWaits
	case r.permits.MovePending(m.From), r.permits.MovePending(m.To), r.own.DelaysMove(m.To, r.locksUnavailable()):
		return moveWaits
	case m.Scan && r.isLargeTree(m.From) && r.awaitsPeersScan(now):
		return moveWaits
	case locks == reconcile.LocksSoon, locks == reconcile.LocksCutOff, m.Edited && !r.catalog.Scanned():
		m.Asked, m.Since = false, time.Time{}
		return moveWaits
	}
	if other := r.changeBefore(m); other != "" {
		m.Asked, m.Since = false, cmp.Or(m.Since, now)
		left := maxMoveWait - now.Sub(m.Since)
		if left <= 0 || r.permits.AwaitsHolder(other) || r.unjudged(r.at(dirOf(m.To)).change) {
			return moveInParts
		}
		r.loop.WakeIn(left)
		return moveWaits
	}
	switch {
	case !r.isMovable(m):
		return moveOutdated
	case r.publishMove(m.From, m.To):
		if r.tree.Get(m.From).Live() { // it could not be logged
			return moveInParts
		}
		return movePublished
	case m.Asked, locks == reconcile.NoLocks: // something other than a lock is in its way
		return moveInParts
	}
	return moveLacksLock
}

// changeBefore returns the path of a change that a move has to wait for, or "".
func (r *Replica) changeBefore(m *renames.Pair) string {
	for _, path := range [...]string{m.From, m.To} {
		if r.permits.Pending(path) {
			return path
		}
	}
	return r.precedingDir(m.To)
}

// publishParents publishes the new directories above the targets of moves, without their other contents.
func (r *Replica) publishParents(moves ...*renames.Pair) {
	parents, paths := make(map[*change]bool), make(map[string]*pathState)
	for _, m := range moves {
		for dir := r.precedingDir(m.To); dir != ""; dir = r.precedingDir(dir) {
			if c := r.at(dir).change; !c.ofCommand && !r.unjudged(c) {
				c.set, parents[c] = nil, true
				paths[dir] = r.at(dir)
			}
		}
	}
	if len(parents) > 0 {
		r.publishAmong(maps.All(paths), reconcile.Go, func(c *change) bool { return parents[c] })
	}
}

// movesDueSoon reports whether moves wait, and end by themselves. Until then, what was changed in them is not known.
func (r *Replica) movesDueSoon() bool {
	return r.renames.AnyMove() && r.permits.LastState() != reconcile.LocksCutOff
}

// awaitsPeersScan reports whether a pass gives its peer a moment to start and scan. The two then make a large move at
// the same time, and not one after the other.
func (r *Replica) awaitsPeersScan(now time.Time) bool {
	wait := r.peersScanTime() - now.Sub(r.started)
	hasScanned := func(id merkle.NodeID) bool { return r.peers[id].RootSent }
	if wait <= 0 || anyKey(r.peers, hasScanned) {
		return false
	}
	r.loop.WakeIn(wait)
	return true
}

// peersScanTime returns how long after its start a node may do that. It grows with the folder, as the scan does.
func (r *Replica) peersScanTime() time.Duration {
	const perFile = 40 * time.Microsecond // about what the move takes, so a longer wait could gain nothing
	if !r.o.OnePass || !r.expectsPeers() {
		return 0
	}
	return firstPeerTime + time.Duration(r.catalog.RecordCount())*perFile
}

// tendReview judges what the first scan has found, once it is known which of that was only moved.
func (r *Replica) tendReview(now time.Time) {
	if r.movesDueSoon() {
		return
	}
	r.review.Tend()
	if r.catalog.Scanned() && r.unclean && !r.busy(reconcile.Hashing) {
		r.unclean = false
		r.catalog.CommitAt(now)
	}
}
