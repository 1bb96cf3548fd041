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

// This file publishes the pairs that have the route AsMove (see publish_match.go). A move may first have to wait for
// the lock service, for its locks, for the directory of its target, or for another move that frees the target. The
// changes below both of its names wait with it, and the moved files are not read.
//
// A move that cannot be published as one operation falls back to deletions and creations. Either way, its target is
// scanned afterwards, which finds what the user has changed there meanwhile.

// maxMoveWait is how long a move waits for other changes before it is published as deletions and creations. The timeout
// breaks a deadlock: those changes may in turn wait for paths of the move, as in a git repository.
const maxMoveWait = 10 * time.Second

// successorTime is how long the move of a directory waits to see whether another entry takes over its old name, as with
// "mv site old; mv new site". Peers then keep the old directory until the new one has arrived.
const successorTime = 100 * time.Millisecond

// A moveOutcome is the result of an attempt to publish a move.
type moveOutcome int

const (
	moveWaits     moveOutcome = iota
	moveLacksLock             // the move needs locks that it has not requested yet
	movePublished
	moveOutdated // the disk or the tree has changed; the target may belong to another move now
	moveInParts  // the deletions and creations are published instead, each under its own lock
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
	// One check of the marker covers all moves, because all their old names were found missing before it.
	hasMarker := sync.OnceValue(pb.checkMarker)
	for _, m := range moves {
		if m.Route != renames.AsMove { // An earlier move of this loop has taken its old name along.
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

// endMove records whether a move that no longer waits was published, or becomes deletions and creations. It scans the
// paths that the outcome affects.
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
	// Files may have been moved out of the directory. Their new names wait until the old ones are found missing below
	// m.To.
	if expanded := pb.goneDirs.byPath[m.From] == nil; expanded {
		pb.scanner.foundGoneBelow(m.To, m.Trigger)
	}
	// Another directory has taken the old name. Its files may have looked unchanged, but their records have now moved
	// away.
	if c := pb.at(m.From).change; c != nil && c.disk.Kind == merkle.Dir {
		pb.scanner.scanUnreported(m.From)
	}
}

// manyEdited reports whether so many of the moved files were also rewritten that they may be a burst, as after
// ransomware. They are then published as deletions and new files, so that the burst check sees the deletions. As moves,
// they would rename the peers' files before anything is held for approval.
func (pb *publisher) manyEdited(moves []*renames.Pair) bool {
	w := reconcile.Waiting{Total: pb.review.Files}
	for _, m := range moves {
		if m.Edited {
			w.Deletions++
		}
	}
	return pb.guard.Many(w)
}

// tryMove publishes a waiting move if it can, and returns the outcome. hasMarker checks that the folder is still there.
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
	case pb.scanner.inReplacedDir(m.To) && !pb.scanner.inReplacedDir(m.From):
		// The target is in a directory that has just replaced another, and is published in one set with it.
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
		if pb.tree.Get(m.From).Live() { // beginOwnMove has failed.
			return moveInParts
		}
		return movePublished
	case m.Asked, locks == reconcile.NoLocks:
		// Another request would not help: the locks were already requested, or none are needed.
		return moveInParts
	}
	return moveLacksLock
}

// changeBefore returns the path of a change that must be published before a move, or "". That is one of the move's
// names while a lock request for it is pending, or a new directory above the target.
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

// scanQueuedAbove scans the new directories above path that are queued to be read as a whole, and so have no change
// yet. That gives publishParents changes to publish.
func (pb *publisher) scanQueuedAbove(path string) {
	for dir := dirOf(path); dir != "" && pb.tree.Kind(dir) != merkle.Dir; dir = dirOf(dir) {
		if p := pb.at(dir); p.change == nil && p.hashing != nil && p.hashing.dir != nil {
			pb.scanner.scanPath(dir, changecheck.ByEvent)
			pb.approvals.triageFound()
		}
	}
}

// movesDueSoon reports whether any move is waiting and will end without outside help, which it does not while the
// voters are unreachable. Edits inside a moved directory are found only after its move has ended.
func (pb *publisher) movesDueSoon() bool {
	return pb.renames.AnyMove() && pb.publishLocks.LastState() != reconcile.LocksCutOff
}

// awaitsPeersScan reports whether a sync pass delays a large move until a peer has finished its first scan. The two
// nodes then make the move at the same time, and not one after the other.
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

// reviewFirstScan lets package firstscan judge the changes that the first scan has found. It waits for the pending
// moves, because moved files would count as deletions. Once all files are hashed, it also clears the flag unclean,
// which a start after a power loss sets.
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
