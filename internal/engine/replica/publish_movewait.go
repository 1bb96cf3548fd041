package replica

import (
	"cmp"
	"maps"
	"sync"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/renames"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A move may have to wait: for the lock service, for its locks, or for its new directory. The
// changes below both of its names wait with it, and the files that it has taken along are not read. When it ends, as
// one operation or not, its target is examined again.

// maxMoveWait is how long a move waits for other changes. These may in turn wait for its parts, as in a repository.
const maxMoveWait = 10 * time.Second

// successorTime is how long the move of a directory waits to see whether something takes over its name. A script does
// that with its next command. Peers then keep the old directory until the new one has arrived.
const successorTime = 100 * time.Millisecond

// A moveOutcome is the result of an attempt to publish a move.
type moveOutcome int

const (
	moveWaits     moveOutcome = iota
	moveLacksLock             // which it has not requested yet
	movePublished
	moveOutdated // the disk or the tree has changed, and its target may be that of another move
	moveInParts  // its deletions and creations are published, each under its own lock
)

// publishReadyMoves publishes the moves that need not wait any more.
func (pb *publisher) publishReadyMoves(now time.Time) {
	if !pb.renames.AnyMove() {
		return
	}
	moves := pb.renames.Moves()
	pb.publishParents(moves...)
	var ended, lacking []*renames.Pair
	manyEdited := pb.manyEdited(moves)
	hasMarker := sync.OnceValue(pb.checkMarker) // all old names were found missing before it is asked
	for _, m := range moves {
		if m.Route != renames.AsMove { // an earlier move has taken its old name along
			continue
		}
		outcome := moveInParts
		if !m.Edited || !manyEdited {
			outcome = pb.tryMove(m, hasMarker, now)
		}
		switch outcome {
		case moveWaits:
		case moveLacksLock:
			lacking = append(lacking, m)
		default:
			pb.endMove(m, outcome)
			ended = append(ended, m)
		}
	}
	pb.publishLocks.AskMoves(lacking, pb.movedScopes, now)
	if len(ended) > 0 {
		pb.scanner.scanAfterMoves(ended)
		pb.matchRenames()
		pb.scanner.reviewUnread()
		pb.nextFlush = time.Time{}
		pb.loop.WakeIn(0)
	}
}

// endMove gives a move that no longer waits its last route.
func (pb *publisher) endMove(m *renames.Pair, outcome moveOutcome) {
	if outcome != movePublished {
		if pb.paths.foundGone(m.From) {
			pb.noteMoveInParts(m.From, m.To)
		}
		route := renames.InParts
		if outcome == moveOutdated {
			route = renames.Apart
		}
		pb.renames.SetRoute(m, route)
		return
	}
	pb.renames.SetRoute(m, renames.Published)
	if expanded := pb.goneDirs.byPath[m.From] == nil; expanded { // files may have left it, whose new names wait
		pb.scanner.foundGoneBelow(m.To, m.Trigger)
	}
	if c := pb.at(m.From).change; c != nil && c.disk.Kind == merkle.Dir { // what looked unchanged in the other directory is new now
		pb.scanner.scanUnreported(m.From)
	}
}

// manyEdited reports whether so many files were both rewritten and renamed that they may be a burst. The guard then has
// to judge their deletions, or the peers' files would be renamed before it holds anything.
func (pb *publisher) manyEdited(moves []*renames.Pair) bool {
	w := reconcile.Waiting{Total: pb.review.Files}
	for _, m := range moves {
		if m.Edited {
			w.Deletions++
		}
	}
	return pb.guard.Many(w)
}

// tryMove publishes a waiting move if it can.
func (pb *publisher) tryMove(m *renames.Pair, hasMarker func() bool, now time.Time) moveOutcome {
	locks := pb.publishLocks.State(now)
	switch {
	case !pb.hasLeftName(m):
		return moveOutdated
	case pb.backlog.provisionalDirAt(m.To) != "":
		if pb.renames.InCycle(m) {
			return moveOutdated
		}
		return moveWaits
	case pb.scanner.inReplacedDir(m.To) && !pb.scanner.inReplacedDir(m.From): // it is a part of the new directory
		return moveInParts
	case pb.publishLocks.MovePending(m.From), pb.publishLocks.MovePending(m.To), pb.own.DelaysMove(m.To, pb.backlog.locksUnavailable()):
		return moveWaits
	case m.Trigger == changecheck.ByScan && pb.isLargeTree(m.From) && pb.awaitsPeersScan(now):
		return moveWaits
	case locks == reconcile.LocksSoon, locks == reconcile.LocksCutOff, m.Edited && !pb.catalog.Scanned():
		m.Asked, m.Since = false, time.Time{}
		return moveWaits
	}
	if left := successorTime - now.Sub(pb.at(m.From).change.found); left > 0 && m.Kind == merkle.Dir && m.Trigger == changecheck.ByEvent {
		pb.loop.WakeIn(left)
		return moveWaits
	}
	if other := pb.changeBefore(m); other != "" {
		m.Asked, m.Since = false, cmp.Or(m.Since, now)
		left := maxMoveWait - now.Sub(m.Since)
		if left <= 0 || pb.publishLocks.AwaitsHolder(other) || pb.awaitsBurstCheck(pb.at(dirOf(m.To)).change) {
			return moveInParts
		}
		pb.loop.WakeIn(left)
		return moveWaits
	}
	switch {
	case !pb.isMovable(m), !hasMarker():
		return moveOutdated
	case pb.publishMove(m.From, m.To):
		if pb.tree.Get(m.From).Live() { // it could not be logged
			return moveInParts
		}
		return movePublished
	case m.Asked, locks == reconcile.NoLocks: // something other than a lock is in its way
		return moveInParts
	}
	return moveLacksLock
}

// changeBefore returns the path of a change that a move has to wait for, or "".
func (pb *publisher) changeBefore(m *renames.Pair) string {
	for _, path := range [...]string{m.From, m.To} {
		if pb.publishLocks.Pending(path) {
			return path
		}
	}
	return pb.precedingDir(m.To)
}

// publishParents publishes the new directories above the targets of moves, without their other contents.
func (pb *publisher) publishParents(moves ...*renames.Pair) {
	parents, paths := make(map[*change]bool), make(map[string]*pathState)
	for _, m := range moves {
		pb.scanQueuedAbove(m.To)
		for dir := pb.precedingDir(m.To); dir != ""; dir = pb.precedingDir(dir) {
			if c := pb.at(dir).change; !c.ofCommand && !pb.awaitsBurstCheck(c) {
				c.set, c.unpacks, parents[c] = nil, nil, true
				paths[dir] = pb.at(dir)
			}
		}
	}
	if len(parents) > 0 {
		pb.publishAmong(maps.All(paths), reconcile.Go, func(c *change) bool { return parents[c] })
	}
}

// scanQueuedAbove finds the changes of the new directories above a path that still wait to be read as a whole.
func (pb *publisher) scanQueuedAbove(path string) {
	for dir := dirOf(path); dir != "" && pb.tree.Kind(dir) != merkle.Dir; dir = dirOf(dir) {
		if p := pb.at(dir); p.change == nil && p.hashing != nil && p.hashing.dir != nil {
			pb.scanner.scanPath(dir, changecheck.ByEvent)
			pb.approvals.triageFound()
		}
	}
}

// movesDueSoon reports whether moves wait, and end by themselves. Until then, what was changed in them is not known.
func (pb *publisher) movesDueSoon() bool {
	return pb.renames.AnyMove() && pb.publishLocks.LastState() != reconcile.LocksCutOff
}

// awaitsPeersScan reports whether a pass gives its peer a moment to start and scan. The two then make a large move at
// the same time, and not one after the other.
func (pb *publisher) awaitsPeersScan(now time.Time) bool {
	// The limit grows with the folder, as the peer's scan does. The move itself takes about perFile for each file, so a
	// longer wait could gain nothing.
	const perFile = 40 * time.Microsecond
	var limit time.Duration
	if pb.o.OnePass && pb.expectsPeers() {
		limit = firstPeerTime + time.Duration(pb.catalog.RecordCount())*perFile
	}
	wait := limit - now.Sub(pb.started)
	hasScanned := func(id merkle.NodeID) bool { return pb.peers[id].RootSent }
	if wait <= 0 || anyKey(pb.peers, hasScanned) {
		return false
	}
	pb.loop.WakeIn(wait)
	return true
}

// reviewFirstScan judges what the first scan has found, once it is known which of that was only moved.
func (pb *publisher) reviewFirstScan(now time.Time) {
	if pb.movesDueSoon() {
		return
	}
	pb.review.FinishWhenRead()
	if pb.catalog.Scanned() && pb.unclean && !pb.backlog.busy(reconcile.Hashing) {
		pb.unclean = false
		pb.catalog.CommitAt(now)
	}
}
