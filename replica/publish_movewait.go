package replica

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/disk/renames"
)

// A move that cannot be published at once waits: for the lock service, for its locks, or for its new directory. The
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
	if r.moves.Len() == 0 {
		return
	}
	moves := r.moves.All()
	r.publishParents(moves...)
	var ended, split renames.Pending
	var lacking []*renames.Move
	manyEdited := r.manyEdited(moves)
	for _, m := range moves {
		outcome := moveInParts
		if !m.Edited || !manyEdited {
			outcome = r.tryMove(m, now)
		}
		switch outcome {
		case moveWaits:
			continue
		case moveLacksLock:
			lacking = append(lacking, m)
			continue
		case moveInParts:
			split.Add(m)
		case movePublished:
			if !m.Unlisted {
				r.foundGoneBelow(m.To, m.Scan)
			}
		}
		if outcome != movePublished && r.foundGone(m.From) {
			r.noteMoveInParts(m.From, m.To)
		}
		r.moves.Remove(m)
		ended.Add(m)
	}
	r.permits.AskMoves(lacking, r.movedScopes, now)
	r.splitMoves = split
	r.scanTargets(&ended)
	r.splitMoves = renames.Pending{}
}

// manyEdited reports whether so many files were both rewritten and renamed that they may be a burst. The guard then has
// to judge their deletions, or the peers' files would be renamed before it holds anything.
func (r *Replica) manyEdited(moves []*renames.Move) bool {
	w := reconcile.Waiting{Total: r.review.Files}
	for _, m := range moves {
		if m.Edited {
			w.Deletions++
		}
	}
	return r.guard.Many(w)
}

// tryMove publishes a waiting move if it can.
func (r *Replica) tryMove(m *renames.Move, now time.Time) moveOutcome {
	locks := r.permits.State(now)
	switch {
	case !r.foundGone(m.From):
		return moveOutdated
	case r.permits.MovePending(m.From), r.permits.MovePending(m.To), r.own.DelaysMove(m.To, r.locksUnavailable()):
		return moveWaits
	case m.Unlisted && r.awaitsFarScan(now):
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
	case !r.hasMoved(m.From, m.To, true):
		return moveOutdated
	case r.publishMove(m.From, m.To):
		if r.foundGone(m.From) { // it could not be logged
			return moveInParts
		}
		return movePublished
	case m.Asked, locks == reconcile.NoLocks: // something other than a lock is in its way
		return moveInParts
	}
	return moveLacksLock
}

// changeBefore returns the path of a change that a move has to wait for, or "".
func (r *Replica) changeBefore(m *renames.Move) string {
	for _, path := range [...]string{m.From, m.To} {
		if r.permits.Pending(path) {
			return path
		}
	}
	return r.precedingDir(m.To)
}

// publishParents publishes the new directories above the targets of moves, without their other contents.
func (r *Replica) publishParents(moves ...*renames.Move) {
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

// awaitsMove reports whether a file at the target of a waiting move is as it was recorded at its old name. It then gets
// a change without being read. That change always counts as stale, so it is never published.
func (r *Replica) awaitsMove(path string, info beneath.Info, scan bool) bool {
	from, ok := r.origins.Of(info.Inode)
	if !ok || r.moves.Reaching(path) == nil || r.at(path).is(beingRead|onHold) {
		return false
	}
	d, e := r.catalog.CurrentDisk(from), r.tree.Get(from)
	if !e.Live() || !folder.SameDisk(d, info) || d.CTime != info.CTime {
		return false
	}
	r.paths.setChange(path, &change{path: path, attrs: &e.Attributes, disk: d, ctime: written, old: true, scan: scan})
	return true
}

// scanTargets examines again what was found at the targets of moves that have ended.
func (r *Replica) scanTargets(ended *renames.Pending) {
	if ended.Len() == 0 {
		return
	}
	byScan := make(map[string]bool)
	for path, c := range r.paths.changes() {
		if c.attrs != nil && ended.Reaching(path) != nil {
			byScan[path] = c.scan
			r.paths.setChange(path, nil)
		} else if ended.Leaving(path) != nil {
			c.old = true               // a new file may have left with its directory
			c.inSetSince = time.Time{} // the parts begin to wait for each other
		}
	}
	for path, h := range r.paths.hashings() {
		if ended.Reaching(path) != nil && r.origins.Has(h.info.Inode) {
			byScan[path] = !h.event
		}
	}
	for _, path := range slices.Sorted(maps.Keys(byScan)) {
		isNew := r.catalog.CurrentDisk(path).Kind == 0
		if r.scanPath(path, byScan[path]); isNew { // it may just have been published as another move, and no listing follows
			r.foundGoneBelow(path, byScan[path])
		}
	}
	reviewHost{r}.noteUnread()
	r.nextFlush = time.Time{}
	r.loop.WakeIn(0)
}

// foundGoneBelow finds the known paths that are gone from a directory, at any depth.
func (r *Replica) foundGoneBelow(dir string, scan bool) {
	if r.catalog.CurrentDisk(dir).Kind != merkle.Dir || r.foundGone(dir) {
		return
	}
	r.foundGoneIn(dir, scan)
	for _, name := range slices.Sorted(r.tree.Names(dir)) {
		r.foundGoneBelow(merkle.Join(dir, name), scan)
	}
}

// movesDueSoon reports whether moves wait, and end by themselves. Until then, what was changed in them is not known.
func (r *Replica) movesDueSoon() bool {
	return r.moves.Len() > 0 && r.permits.LastState() != reconcile.LocksCutOff
}
