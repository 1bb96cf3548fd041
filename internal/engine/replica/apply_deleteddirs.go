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

// A peer's deletion of a directory can arrive before the deletions of its files, and other nodes may have added files
// to it meanwhile. So the tombstone enters the tree at once, but the directory stays on disk with the flag
// deletePending, and this node does not pass the deletion on yet. An implied directory, which exists only because a
// path in it has an entry, gets the same flag. The pending deletion ends in one of these ways:
//
//   - The last live entry in the directory is deleted. The directory is removed (removeEmptied).
//   - Live entries remain after the peers have announced everything. The directory is published again
//     (finishDelete). If the node that deleted it is not connected, that node may still have deletions to send,
//     and the directory waits for it with the flag deleterAway.
//   - Only files that are not synced remain. The directory stays with the flag keptNonEmpty
//     (apply_nonemptydirs.go).

// finishDirs removes or republishes the directories that peers have deleted, and sets the mtimes that peers have
// announced for directories. It does nothing while changes are being read, published or received.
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
	for _, dir := range slices.Backward(ap.paths.sorted(deletePending)) { // children before parents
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
// whether any comparison is running. A pending deletion waits for those, because a peer may have the entry of an
// implied directory, which exists only for the sake of a path in it.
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

// A deleteBarrier is the latest barrier that the applier has requested, to make sure that peers have announced all
// their changes before it decides the fate of a directory.
type deleteBarrier struct {
	asked   time.Time
	barrier *barriers.Barrier // the barrier begun at that time
}

// passedBarrier reports whether the peers have announced all their changes, which a barrier proves. It requests a new
// barrier if the last one predates the latest change, or if a peer has not answered it. A busy peer that deletes a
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

// expectsMoreChanges reports whether peers may still announce a change that clears the way for e, which was received at
// came. Changes that one peer made in order must not become a conflict here just because they arrive in another order.
// The wait ends after maxArrival.
func (ap *applier) expectsMoreChanges(e *merkle.Entry, came, now time.Time) bool {
	return now.Sub(came) < maxArrival && (ap.backlog.busy(comparing) || !ap.passedBarrier(now) || ap.awaitsAuthor(e.Version))
}

// deleterIsAway reports whether the pending deletion of dir has to wait for its author to connect. If dir has no entry,
// the author of the first live entry below it is awaited instead.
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

// keepsOwnIn reports whether the deleted directory dir contains a live version by this node, and this node has already
// seen all changes up to the deletion. It then publishes dir again without waiting for the deletion's author, who has
// nothing to add. That author may never connect, because a carried disk or a store may bring its changes. Other nodes
// leave the directory to this one, since they may not know its mode.
func (ap *applier) keepsOwnIn(dir string) bool {
	if e := ap.tree.Get(dir); e != nil && !ap.catalog.Seen().Covers(e.Version.Vector) { // nil: it may have expired
		return false
	}
	for path, e := range ap.tree.All(dir) {
		if e.Live() && e.Version.Author == ap.self && !ap.catalog.Skips(path, e.IsDir()) {
			return true
		}
	}
	return false
}

// awaitsAuthor reports whether changes that belong with v can only come from its author, who is not connected. A
// send-only peer that has seen the author's changes up to v stands in for the author.
func (ap *applier) awaitsAuthor(v merkle.Version) bool {
	return ap.isAway(v.Author) && !anyKey(ap.peers, func(id merkle.NodeID) bool {
		return ap.peers[id].SendOnly && ap.peers[id].Seen.Of(v.Author) >= v.Stamp
	})
}

// retryDeletes resumes the deletions of directories that wait for their author, for each directory that due selects.
func (ap *applier) retryDeletes(due func(dir string) bool) {
	for dir := range ap.paths.with(deleterAway) {
		if due(dir) {
			ap.paths.mark(dir, deletePending)
			ap.paths.unmark(dir, deleterAway)
			ap.loop.WakeIn(0)
		}
	}
}

// quietTime is how long the tree must have been unchanged before the applier assumes that a series of related changes
// is complete.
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
		if ap.o.guest || ap.deleterIsAway(dir) { // members would overrule a guest's version of dir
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
	if err := ap.removeDeletedDir(dir); errors.Is(err, safefs.ErrInUse) { // on Windows, a shell may be in it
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

// lacksContentIn reports whether an incoming file below dir has been reported as having no source for its content. Such
// a file keeps dir alive, because the nodes that would relay the content do not download it while dir is deleted.
func (ap *applier) lacksContentIn(dir string) bool {
	covers := folder.Below(dir)
	return ap.paths.anyIncoming(func(in *incoming) bool { return in.reported && in.awaitsSource() && covers(in.path) })
}

// deleteByProducts deletes the live files in a deleted directory if all of them are by-products (see
// reconcile.IsByProduct), which should not bring the directory back. The files go to the history. They are published as
// ordinary deletions by this node, so that nodes of all releases converge.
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

// announceDeletedDir announces the tombstone of dir to all peers. It was not passed on while the deletion was pending.
func (ap *applier) announceDeletedDir(dir string) {
	if e := ap.tree.Get(dir); e == nil || e.Live() {
		return
	}
	for _, p := range ap.peers {
		p.Announce(dir, false)
	}
}

// removeEmptied removes dir if its deletion is pending and its last live entry is gone, and then tries its parents. It
// runs before that entry's deletion is acknowledged, because a user who waits for the acknowledgement expects the
// directory to be gone, and under load finishDirs runs late.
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
