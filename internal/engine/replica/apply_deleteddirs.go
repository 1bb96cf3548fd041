package replica

import (
	"errors"
	"slices"
	"strings"
	"time"

	"resonate/internal/engine/peers/barriers"
	"resonate/internal/engine/peers/session"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/locking"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file finishes a peer's deletion of a directory. Until its contents are gone, the deletion is pending.

// finishDirs runs when nothing is in flight. It finishes the pending deletions of directories, and sets their mtimes.
func (ap *applier) finishDirs(now time.Time) {
	if ap.backlog.busy(flowing) {
		return
	}
	awaited := ap.endsSoon() || ap.waiters > 0 // a program that runs next must not see directories change
	needsQuiet := ap.paths.count(deletePending) > 0 || ap.paths.count(mtimeDue) > 0 && !awaited
	if wait := quietTime - now.Sub(ap.sessions.LastChange); needsQuiet && wait > 0 {
		ap.loop.WakeIn(wait)
		return
	}
	if ap.paths.count(deletePending) > 0 && (ap.compareWithPeers() || !ap.passedBarrier(now)) {
		return
	}
	for _, dir := range slices.Backward(ap.paths.sorted(deletePending)) { // a directory after those in it
		if !ap.paths.any(changedHere, folder.Below(dir)) { // a change below may wait for a lock, and keeps it alive
			ap.finishDelete(dir)
		}
	}
	for dir := range ap.paths.with(mtimeDue) {
		ap.applyDirMTime(dir)
	}
	ap.paths.unmarkAll(mtimeDue)
	if !ap.backlog.busy(announcing) {
		ap.sessions.Inline = session.InlineCache{}
	}
}

// compareWithPeers starts a comparison with each peer whose tree differs, unless one was made already. It reports
// whether any is running: the peer may know an implied directory.
func (ap *applier) compareWithPeers() bool {
	for _, p := range ap.peers {
		if p.Root != ap.tree.Root().State {
			ap.sessions.StartDiff(p)
		} else {
			ap.sessions.CompareRoots(p) // a local change may have made the trees equal: the peer can then be asked
		}
	}
	return ap.backlog.busy(comparing)
}

// A deleteBarrier is the latest barrier for which pending deletions of directories wait.
type deleteBarrier struct {
	asked   time.Time
	barrier *barriers.Barrier // the barrier begun at that time
}

// passedBarrier reports whether the peers have passed a barrier since the tree last changed. A busy peer that deletes a
// directory may take a while to announce what became of its contents.
func (ap *applier) passedBarrier(now time.Time) bool {
	s := &ap.dirBarrier
	// Passed is not enough: it is also true after a timeout.
	silent := func(id merkle.NodeID) bool { return s.barrier == nil || !slices.Contains(s.barrier.Answered(), id) }
	if s.barrier.Passed() && (!s.asked.After(ap.sessions.LastChange) || anyKey(ap.peers, silent)) {
		s.asked, s.barrier = now, ap.barriers.AskAll(locking.Scope{})
	}
	return s.barrier.Passed()
}

// expectsMoreChanges reports whether peers may still announce something that clears the way for a version. What one
// peer did in order must not become a conflict on another node.
func (ap *applier) expectsMoreChanges(e *merkle.Entry, came, now time.Time) bool {
	return now.Sub(came) < maxArrival && (ap.backlog.busy(comparing) || !ap.passedBarrier(now) || ap.awaitsAuthor(e.Version))
}

// deleterIsAway reports whether a directory has to wait for the node that deleted it, which is away. For a directory
// without an entry, it checks the author of something in it.
func (ap *applier) deleterIsAway(dir string) bool {
	if len(ap.peers) == 0 {
		return len(ap.members) > 0
	}
	if ap.keepsOwnIn(dir) {
		return false
	}
	e := ap.tree.Get(dir)
	for _, below := range ap.tree.All(dir) {
		if e == nil && below.Live() {
			e = below
		}
	}
	return e != nil && ap.awaitsAuthor(e.Version)
}

// keepsOwnIn reports whether a version by this node is still live in a deleted directory, although the tree has all
// that the deletion did. The node that deleted it then has nothing to add. It may never connect: a disk or a server may
// carry its changes. Other nodes leave the directory to this one, since they may not know its mode.
func (ap *applier) keepsOwnIn(dir string) bool {
	if e := ap.tree.Get(dir); e != nil && !ap.catalog.Seen().Covers(e.Version.Vector) { // else it may have expired
		return false
	}
	for path, e := range ap.tree.All(dir) {
		if e.Live() && e.Version.Author == ap.self && !ap.catalog.Skips(path, e.IsDir()) {
			return true
		}
	}
	return false
}

// awaitsAuthor reports whether the author of v is away, and no send-only peer has all that the author did up to v.
func (ap *applier) awaitsAuthor(v merkle.Version) bool {
	return ap.isAway(v.Author) && !anyKey(ap.peers, func(id merkle.NodeID) bool {
		return ap.peers[id].SendOnly && ap.peers[id].Seen.Of(v.Author) >= v.Stamp
	})
}

// retryDeletes retries the directories that wait for the node that deleted them, as far as due selects them.
func (ap *applier) retryDeletes(due func(dir string) bool) {
	for dir := range ap.paths.with(deleterAway) {
		if due(dir) {
			ap.paths.mark(dir, deletePending)
			ap.paths.unmark(dir, deleterAway)
			ap.loop.WakeIn(0)
		}
	}
}

// quietTime is how long nothing must have changed before finishDirs acts.
const quietTime = 100 * time.Millisecond

// finishDelete removes a directory that a peer deleted, or publishes it again if it has live entries.
func (ap *applier) finishDelete(dir string) {
	ap.paths.unmark(dir, deletePending)
	rec := ap.catalog.Record(dir)
	if rec == nil || rec.Disk().Kind != merkle.Dir || ap.tree.Get(dir).Live() {
		ap.scanner.clearKeptDir(dir)
		ap.announceDeletedDir(dir)
		return
	}
	if ap.stuckDeletion(dir) != "" {
		ap.keepNonEmptyDir(dir)
		return
	}
	if err := ap.deleteByProducts(dir); errors.Is(err, errChangedHere) {
		ap.paths.mark(dir, deletePending)
		return
	} else if err != nil {
		ap.log.Debug("directory is kept", "path", dir, "cause", err)
		ap.keepNonEmptyDir(dir)
		return
	}
	if ap.hasLive(dir) || ap.lacksContentIn(dir) {
		if ap.o.guest || ap.deleterIsAway(dir) { // the members would overrule a guest's version
			ap.paths.mark(dir, deleterAway)
			ap.announceDeletedDir(dir) // other nodes wait for the same peer
			return
		}
		disk := rec.Disk()
		attrs := ap.dirAttributes(dir, &disk)
		c := &change{path: dir, attrs: attrs, disk: disk, cause: reconcile.Implied}
		ap.changed(c)
		// It stays pending until it is published: an event that finds the directory unchanged drops the change.
		if ap.at(dir).change == c {
			ap.paths.mark(dir, deletePending)
		}
		ap.loop.WakeIn(0)
		return
	}
	ap.announceDeletedDir(dir)
	if err := ap.removeLeft(dir); errors.Is(err, safefs.ErrInUse) { // on Windows, a shell may work in it
		ap.paths.mark(dir, keptNonEmpty)
		ap.problem(dir, "deleted on another machine, but kept here because a program uses it",
			"close it in that program, and remove it")
		return
	} else if err != nil {
		ap.log.Debug("directory is kept", "path", dir, "cause", err)
		ap.keepNonEmptyDir(dir)
		return
	}
	ap.dropDisk(dir)
	ap.scanner.clearKeptDir(dir)
	ap.scanner.recheckKeptDir(dir)
	ap.resume(dir)
	ap.removeEmptied(dirOf(dir))
}

// lacksContentIn reports whether a peer's file in a directory has long been waiting for its content. The nodes on the
// way here do not download it while the directory is deleted.
func (ap *applier) lacksContentIn(dir string) bool {
	covers := folder.Below(dir)
	return ap.paths.anyIncoming(func(in *incoming) bool { return in.reported && in.awaitsSource() && covers(in.path) })
}

// deleteByProducts deletes the files in a deleted directory if all are by-products. They go to the history. These are
// ordinary deletions by this node, so nodes of all releases converge.
func (ap *applier) deleteByProducts(dir string) error {
	var paths []string
	for path, e := range ap.tree.All(dir) {
		switch {
		case !e.Live() || ap.catalog.Skips(path, e.IsDir()):
		case reconcile.IsByProduct(path, e) && !ap.at(path).is(unpublished|unstorableName):
			paths = append(paths, path)
		default:
			return nil
		}
	}
	if len(paths) == 0 || ap.o.Mode != Both || ap.deleterIsAway(dir) || ap.paths.any(inbound, folder.Below(dir)) {
		return nil
	}
	op, err := ap.begin(merkle.Token{})
	if err != nil {
		return err
	}
	for _, path := range paths {
		gone := op.deletion(ap.tree.Get(path))
		// A scan that finds the file missing publishes the same, so this needs no flush.
		if err := ap.applyOwn(&incoming{path: path, theirs: gone}, reconcile.Plan{Entry: gone}, op, noFlush); err != nil {
			return err
		}
	}
	return nil
}

// announceDeletedDir announces a directory's deletion, which was withheld while it was pending.
func (ap *applier) announceDeletedDir(dir string) {
	if e := ap.tree.Get(dir); e == nil || e.Live() {
		return
	}
	for _, p := range ap.peers {
		p.Announce(dir, false)
	}
}

// removeEmptied removes directories that a peer deleted as soon as their last live entry is gone. It runs before the
// acknowledgement: a user who waits for the deletion looks then, and under load finishDirs runs late.
func (ap *applier) removeEmptied(dir string) {
	for ap.at(dir).is(deletePending|deleterAway) && !ap.tree.Get(dir).Live() && !ap.at(dir).is(unpublished) && !ap.hasLive(dir) {
		switch {
		case ap.catalog.CurrentDisk(dir).Kind == merkle.Dir:
			if err := ap.placer.RemoveDir(dir); err != nil { // if something else is in it, finishDirs deals with that
				ap.log.Debug("directory is not removed yet", "path", dir, "cause", err)
				return
			}
			ap.dropDisk(dir)
			ap.scanner.clearKeptDir(dir)
			ap.scanner.recheckKeptDir(dir)
		case ap.catalog.LastDisk(dir).Kind != 0:
			return
		}
		ap.paths.unmark(dir, deletePending)
		ap.paths.unmark(dir, deleterAway)
		ap.announceDeletedDir(dir)
		ap.resume(dir)
		dir = dirOf(dir)
	}
}

// finishDeletesBelow finishes the pending deletions below dir, so that dir itself can be removed.
func (ap *applier) finishDeletesBelow(dir string) {
	for _, path := range slices.Backward(ap.paths.sorted(deletePending)) {
		if strings.HasPrefix(path, dir+"/") {
			ap.finishDelete(path)
		}
	}
}
