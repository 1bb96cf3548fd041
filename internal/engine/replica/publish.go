package replica

import (
	"slices"
	"strings"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/lostversions"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file has the last stage of publishing: it makes the versions of changes that no longer have to wait, and
// announces them. publisher.go lists the earlier stages.

// publishAll publishes changes as one operation, under one stamp and the given lock token. If peers must apply them
// together, they go out as one batch, unless they are too many. If no stamp can be reserved, all changes return to the
// path table and are retried.
func (pb *publisher) publishAll(out []*change, token merkle.Token) {
	if len(out) == 0 {
		return
	}
	lastWork := pb.lastWork()
	op, err := pb.begin(token)
	if err != nil {
		for _, c := range out {
			pb.paths.setChange(c.path, c)
		}
		pb.problems.Report(stampsOwner, folder.StateDir, "state cannot be written: "+err.Error(), "free space on the disk of "+pb.folder.State)
		pb.loop.WakeIn(time.Second)
		return
	}
	pb.problems.Clear(stampsOwner, folder.StateDir)
	if !slices.ContainsFunc(out, isWork) {
		pb.lockFiles = lockFileStamps{last: op.by.Stamp, lastWork: lastWork}
	}
	slices.SortFunc(out, publishOrder)
	renamedFiles := pb.renamesToNote(out)
	pb.approvals.noteSent(pb.approvals.deletedDirs(out), time.Now())
	if out[0].set != nil && len(out) > 1 && len(out) <= maxBatched {
		pb.publishBatch(out, op)
	} else {
		pb.publishEach(out, op)
	}
	for _, c := range out {
		// Where a file's ID is its position, a rename changes the ID, so any deletion may be half of a rename.
		mayBeRenamed := c.renamed || c.attrs == nil && pb.folder.Volume.Positional
		if mayBeRenamed {
			pb.unflushed.add(c.path, len(pb.peers) == 0)
		}
		pb.resume(c.path)
	}
	pb.noteRenamedFiles(renamedFiles)
}

// publishOrder sorts creations first, parents before children, and then deletions, children before parents.
func publishOrder(a, b *change) int {
	switch {
	case a.attrs != nil && b.attrs == nil:
		return -1
	case a.attrs == nil && b.attrs != nil:
		return 1
	case a.attrs == nil:
		return strings.Compare(b.path, a.path)
	}
	return strings.Compare(a.path, b.path)
}

// publishEach publishes changes without a batch. A directory that they delete completely is announced in one message,
// instead of one for each entry.
func (pb *publisher) publishEach(out []*change, op operation) {
	removals, parts := pb.removals(out, op.by)
	for _, c := range out {
		op.silent = parts[c]
		own := op
		// A write-ahead log needs a later stamp than its database, if op has changed that too: see package checkpoint.
		if c.attrs != nil && pb.checkpoints.NeedsLaterStamp(c.path, op.by.Stamp) {
			if later, err := pb.begin(op.by.Token); err == nil {
				own = later
			}
		}
		pb.publish(c, own)
	}
	for _, removal := range removals {
		pb.announceTreeOp(removal, nil)
		pb.auditTreeOp(removal, nil)
	}
}

// publish makes the version of one change as a part of op, puts it into the tree, and announces it.
func (pb *publisher) publish(c *change, op operation) {
	if err := pb.root.At("publish"); err != nil {
		pb.problem(c.path, "cannot be published: "+err.Error(), "resonate retries automatically")
		pb.paths.setChange(c.path, c)
		pb.loop.WakeIn(time.Second)
		return
	}
	// enterEditedMoves has already put this deletion into the tree.
	if c.moved {
		pb.sessions.Announce(c.path, session.Changed, false, nil)
		return
	}
	pb.completeChange(c)
	if op = pb.rankByLocks(c, op); pb.publishRebased(c, op) {
		return
	}
	// Ordinarily the new version builds on old, the version in the tree. Then unseen and stale are false, opened is
	// nil, and nothing happens before reconcile.Publish below.
	//
	// The code up to there is for a program that had loaded an earlier version when old arrived. Its save must not
	// count as the successor of old (publish_stalesave.go). unseen says that the save is known not to have seen old,
	// and stale that its text or the file's access times show so. opened is the version that the program had loaded, if
	// that is known. synced is what the new version builds on, and is nil if that is not known.
	old := pb.tree.Get(c.path)
	synced, unseen := old, pb.isConcurrentSave(c)
	var opened *merkle.Entry
	if unseen {
		opened, _ = pb.staleSaveBase(c)
		pb.editors.SavedUnseen(c.path)
	}
	// A stale save keeps the name. Its version gets a gap, which says that it has not seen old, so the nodes that still
	// have old's content make the conflict copy. But if old is this node's own merge, no other node may have it yet. It
	// is then handled like an unseen version: it is queued as incoming, and meets the save as a conflict here.
	madeOn, stale := pb.isStale(c)
	if stale = stale && !unseen; stale {
		pb.editors.NoteLoaded(c.path)
	}
	unseen = unseen || stale && old.Version.Origin().Node == pb.self
	// The save has not seen old, so old is queued like a peer's version, and the two are merged or both kept.
	if pb.closeToOpen.Saved(c.path); unseen {
		for _, in := range pb.at(c.path).incoming {
			in.own = false
		}
		pb.backlog.enqueue(&incoming{path: c.path, theirs: synced})
		synced = nil
	}
	// The program is known to have loaded the version opened. An edit on that version can be merged like any other.
	if opened != nil && (c.attrs == nil || opened.Content != c.attrs.Content) {
		// The new version needs a gap only if its vector would otherwise claim to have seen the content of old.
		origin := old.Version.Origin()
		synced, unseen = opened, origin.Node == pb.self || opened.Version.Vector.Of(origin.Node) >= origin.Stamp
	}
	e := reconcile.Publish(synced, c.attrs, op.by)
	if synced.Live() && c.attrs != nil && pb.replacesFile(c) {
		e = reconcile.Moved(&merkle.Entry{Attributes: *c.attrs}, synced, op.by)
	}
	if c.attrs == nil {
		pb.dropDisk(c.path)
		pb.deletions.Published(c.path, old, time.Now())
	} else {
		e = pb.git.Indexes.Annotate(c.path, pb.withReplacement(c, e, synced), synced)
		e = pb.checkpoints.Annotate(c.path, e, synced, c.forCheckpoints(pb.at(c.path), op.locked))
		pb.recordAsFound(c)
	}
	if e == nil {
		// The edit has turned out to change nothing, as when the mtime has only lost its fraction. The peers still need
		// the new name.
		if c.movedHere {
			pb.sessions.Announce(c.path, session.Changed, false, nil)
		}
		return
	}
	if c.extends && e.Live() && old.Live() && !merkle.SameContent(e, old) {
		e = reconcile.Extending(e, old)
	}
	from := lostversions.Source{Old: old, Disk: c.disk, Blocks: c.blocks, Unseen: unseen || stale || c.unseen}
	from.Log, from.FirstLog = pb.checkpoints.OwnLog(c.path, old)
	e = op.version(e, from)
	if stale {
		synced = nil // The save has not seen that version, so it is no merge base.
	}
	op.commit(newVersion{path: c.path, entry: e, base: synced, data: c.data})
	if stale {
		pb.dropContinuedCopies(c.path, madeOn)
	} else if opened.Live() && e.Live() {
		pb.dropContinuedCopies(c.path, opened.Content)
	}
	pb.editors.Published(c.path, e.Content)
	if c.cause == reconcile.Implied {
		pb.splits.Returned(c.path)
	}
}

// publishBatch publishes changes that peers must apply together. Earlier announcements of the same paths that still
// wait in a peer's queue are moved into the batch, so that the peer gets no part of it separately.
func (pb *publisher) publishBatch(out []*change, op operation) {
	queued := make(map[*peer][]string)
	paths := make([]string, len(out))
	for i, c := range out {
		paths[i] = c.path
	}
	for p := range pb.sessions.Receivers() {
		queued[p] = p.Unqueue(slices.Values(paths))
	}
	pb.sessions.AnnounceBatch(op.by, !out[0].ofCommand, len(out), nil, func() {
		for p, paths := range queued {
			for _, path := range paths {
				p.Announce(path, false)
			}
		}
		for _, c := range out {
			pb.publish(c, op)
		}
	})
}

// approve publishes held changes because the user has approved them: those at and below the given paths, or without
// paths all that are not being reverted. It returns the number of approved changes.
func (pb *publisher) approve(paths []string) (n int, err error) {
	if pb.o.guest {
		return 0, errGuestApproves
	}
	if pb.o.Mode == Receive {
		return 0, errOnlyReceives
	}
	chosen := pb.approvals.choose(paths)
	if err := pb.approvals.checkJournals(chosen); err != nil {
		return 0, err
	}
	approved := make(map[*change]bool)
	for path := range chosen {
		// The user knows that the file may be older, and has chosen it. So it must not count as a stale save.
		if pb.at(path).held.ofCopy() {
			pb.editors.Chosen(path)
		}
		approved[pb.approvals.release(path)] = true
	}
	if len(approved) > 0 {
		pb.guard.Decided()
		pb.approvals.measureBursts()
	}
	pb.publishChanges(reconcile.Go, func(c *change) bool { return approved[c] })
	return len(approved) + pb.approvals.approveSent(paths), nil
}
