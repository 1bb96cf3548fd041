package replica

import (
	"errors"
	"slices"
	"strings"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/locking"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/peers/barriers"
	"resonate/replica/internal/core/peers/session"
)

// finishDirs runs when nothing is in flight. It finishes the pending deletions of directories, and sets their mtimes.
func (r *Replica) finishDirs(now time.Time) {
	if r.busy(flowing) {
		return
	}
	needsQuiet := r.paths.count(deletePending) > 0 || r.paths.count(mtimeDue) > 0 && !r.endsSoon()
	if wait := quietTime - now.Sub(r.sessions.LastChange); needsQuiet && wait > 0 {
		r.loop.WakeIn(wait)
		return
	}
	if r.paths.count(deletePending) > 0 && (r.compareWithPeers() || !r.passedBarrier(now)) {
		return
	}
	for _, dir := range slices.Backward(r.paths.sorted(deletePending)) { // a directory after those in it
		if !r.paths.any(changedHere, folder.Below(dir)) { // a change below may wait for a lock, and keeps it alive
			r.finishDelete(dir)
		}
	}
	for dir := range r.paths.with(mtimeDue) {
		r.applyDirMTime(dir)
	}
	r.paths.unmarkAll(mtimeDue)
	if !r.busy(announcing) {
		r.sessions.Inline = session.InlineCache{}
	}
}

// compareWithPeers starts a comparison with each peer whose tree differs, unless one was made already. It reports
// whether any is running: the peer may know an implied directory.
func (r *Replica) compareWithPeers() bool {
	for _, p := range r.peers {
		if p.Root != r.tree.Root().State {
			r.sessions.StartDiff(p)
		} else {
			r.sessions.CompareRoots(p) // a local change may have made the trees equal: the peer can then be asked
		}
	}
	return r.busy(comparing)
}

// A deleteBarrier is the latest barrier for which pending deletions of directories wait.
type deleteBarrier struct {
	asked   time.Time
	barrier *barriers.Barrier // the barrier begun at that time
}

// passedBarrier reports whether the peers have passed a barrier since the tree last changed. A busy peer that deletes a
// directory may take a while to announce what became of its contents.
func (r *Replica) passedBarrier(now time.Time) bool {
	s := &r.dirBarrier
	// Passed is not enough: it is also true after a timeout.
	silent := func(id merkle.NodeID) bool { return s.barrier == nil || !slices.Contains(s.barrier.Answered(), id) }
	if s.barrier.Passed() && (!s.asked.After(r.sessions.LastChange) || anyKey(r.peers, silent)) {
		s.asked, s.barrier = now, r.barriers.AskAll(locking.Scope{})
	}
	return s.barrier.Passed()
}

// moreToCome reports whether peers may still announce something that clears the way for a version. What one peer did in
// order must not become a conflict on another node.
func (r *Replica) moreToCome(e *merkle.Entry, came, now time.Time) bool {
	return now.Sub(came) < maxArrival && (r.busy(comparing) || !r.passedBarrier(now) || r.awaitsAuthor(e.Version))
}

// deleterIsAway reports whether a directory has to wait for the node that deleted it, which is away. For a directory
// without an entry, it checks the author of something in it.
func (r *Replica) deleterIsAway(dir string) bool {
	if len(r.peers) == 0 {
		return len(r.members) > 0
	}
	if r.keepsOwnIn(dir) {
		return false
	}
	e := r.tree.Get(dir)
	for _, below := range r.tree.All(dir) {
		if e == nil && below.Live() {
			e = below
		}
	}
	return e != nil && r.awaitsAuthor(e.Version)
}

// keepsOwnIn reports whether a version by this node is still live in a deleted directory, although the tree has all
// that the deletion did. The node that deleted it then has nothing to add. It may never connect: a disk or a server may
// carry its changes. Other nodes leave the directory to this one, since they may not know its mode.
func (r *Replica) keepsOwnIn(dir string) bool {
	if e := r.tree.Get(dir); e != nil && !r.catalog.Seen().Covers(e.Version.Vector) { // else it may have expired
		return false
	}
	for path, e := range r.tree.All(dir) {
		if e.Live() && e.Version.Author == r.self && !r.catalog.Skips(path, e.IsDir()) {
			return true
		}
	}
	return false
}

// awaitsAuthor reports whether the author of v is away, and no send-only peer has all that the author did up to v.
func (r *Replica) awaitsAuthor(v merkle.Version) bool {
	return r.isAway(v.Author) && !anyKey(r.peers, func(id merkle.NodeID) bool {
		return r.peers[id].SendOnly && r.peers[id].Seen.Of(v.Author) >= v.Stamp
	})
}

// retryDeletes retries the directories that wait for the node that deleted them, as far as due selects them.
func (r *Replica) retryDeletes(due func(dir string) bool) {
	for dir := range r.paths.with(deleterAway) {
		if due(dir) {
			r.paths.mark(dir, deletePending)
			r.paths.unmark(dir, deleterAway)
			r.loop.WakeIn(0)
		}
	}
}

// quietTime is how long nothing must have changed before finishDirs acts.
const quietTime = 100 * time.Millisecond

// finishDelete removes a directory that a peer deleted, or publishes it again if it has live entries.
func (r *Replica) finishDelete(dir string) {
	r.paths.unmark(dir, deletePending)
	rec := r.catalog.Record(dir)
	if rec == nil || rec.Disk().Kind != merkle.Dir || r.tree.Get(dir).Live() {
		r.endLeft(dir)
		r.announceDeletedDir(dir)
		return
	}
	if r.stuckDeletion(dir) != "" {
		r.leaveDir(dir)
		return
	}
	if err := r.deleteByProducts(dir); errors.Is(err, errChangedHere) {
		r.paths.mark(dir, deletePending)
		return
	} else if err != nil {
		r.log.Debug("directory is kept", "path", dir, "cause", err)
		r.leaveDir(dir)
		return
	}
	if r.hasLive(dir) || r.lacksContentIn(dir) {
		if r.deleterIsAway(dir) {
			r.paths.mark(dir, deleterAway)
			r.announceDeletedDir(dir) // other nodes wait for the same peer
			return
		}
		disk := rec.Disk()
		attrs := r.dirAttributes(dir, &disk)
		c := &change{path: dir, attrs: attrs, disk: disk, cause: reconcile.Implied}
		r.changed(c)
		// It stays pending until it is published: an event that finds the directory unchanged drops the change.
		if r.at(dir).change == c {
			r.paths.mark(dir, deletePending)
		}
		r.loop.WakeIn(0)
		return
	}
	r.announceDeletedDir(dir)
	if err := r.removeLeft(dir); errors.Is(err, beneath.ErrInUse) { // on Windows, a shell may work in it
		r.paths.mark(dir, leftBehind)
		r.problem(dir, "deleted on another machine, but kept here because a program uses it",
			"close it in that program, and remove it")
		return
	} else if err != nil {
		r.log.Debug("directory is kept", "path", dir, "cause", err)
		r.leaveDir(dir)
		return
	}
	r.dropDisk(dir)
	r.endLeft(dir)
	r.noteLeftShrank(dir)
	r.resume(dir)
	r.removeEmptied(dirOf(dir))
}

// lacksContentIn reports whether a peer's file in a directory has long been waiting for its content. The nodes on the
// way here do not download it while the directory is deleted.
func (r *Replica) lacksContentIn(dir string) bool {
	covers := folder.Below(dir)
	return r.anyIncoming(func(in *incoming) bool { return in.reported && in.awaitsSource() && covers(in.path) })
}

// deleteByProducts deletes the files in a deleted directory if all are by-products. They go to the history. These are
// ordinary deletions by this node, so nodes of all releases converge.
func (r *Replica) deleteByProducts(dir string) error {
	var paths []string
	for path, e := range r.tree.All(dir) {
		switch {
		case !e.Live() || r.catalog.Skips(path, e.IsDir()):
		case reconcile.IsByProduct(path, e) && !r.at(path).is(unpublished|shelvedName):
			paths = append(paths, path)
		default:
			return nil
		}
	}
	if len(paths) == 0 || r.o.Mode != Both || r.deleterIsAway(dir) || r.paths.any(inbound, folder.Below(dir)) {
		return nil
	}
	op, err := r.begin(merkle.Token{})
	if err != nil {
		return err
	}
	for _, path := range paths {
		gone := op.deletion(r.tree.Get(path))
		// A scan that finds the file missing publishes the same, so this needs no flush.
		if err := r.applyOwn(&incoming{path: path, theirs: gone}, reconcile.Plan{Entry: gone}, op, noFlush); err != nil {
			return err
		}
	}
	return nil
}

// announceDeletedDir announces a directory's deletion, which was withheld while it was pending.
func (r *Replica) announceDeletedDir(dir string) {
	if e := r.tree.Get(dir); e == nil || e.Live() {
		return
	}
	for _, p := range r.peers {
		p.Announce(dir, false)
	}
}

// removeEmptied removes directories that a peer deleted as soon as their last live entry is gone. It runs before the
// acknowledgement: a user who waits for the deletion looks then, and under load finishDirs runs late.
func (r *Replica) removeEmptied(dir string) {
	for r.at(dir).is(deletePending|deleterAway) && !r.tree.Get(dir).Live() && !r.at(dir).is(unpublished) && !r.hasLive(dir) {
		switch {
		case r.catalog.CurrentDisk(dir).Kind == merkle.Dir:
			if r.placer.RemoveDir(dir) != nil {
				return // something else is in it: finishDirs deals with that
			}
			r.dropDisk(dir)
			r.endLeft(dir)
			r.noteLeftShrank(dir)
		case r.catalog.LastDisk(dir).Kind != 0:
			return
		}
		r.paths.unmark(dir, deletePending)
		r.paths.unmark(dir, deleterAway)
		r.announceDeletedDir(dir)
		r.resume(dir)
		dir = dirOf(dir)
	}
}

// finishDeletesBelow finishes the pending deletions below dir, so that dir itself can be removed.
func (r *Replica) finishDeletesBelow(dir string) {
	for _, path := range slices.Backward(r.paths.sorted(deletePending)) {
		if strings.HasPrefix(path, dir+"/") {
			r.finishDelete(path)
		}
	}
}
