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

// publishAll publishes changes as one operation: one stamp.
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
		mayBeRenamed := c.renamed || c.attrs == nil && pb.folder.Volume.Positional // there a rename changes the ID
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

// publishEach publishes changes one by one. It announces a directory that they delete completely as a whole.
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

// publish adds a change on disk to the tree, as a version of op.
func (pb *publisher) publish(c *change, op operation) {
	if err := pb.root.At("publish"); err != nil {
		pb.problem(c.path, "cannot be published: "+err.Error(), "resonate retries automatically")
		pb.paths.setChange(c.path, c)
		pb.loop.WakeIn(time.Second)
		return
	}
	if c.moved {
		pb.sessions.Announce(c.path, session.Changed, false, nil)
		return
	}
	pb.completeChange(c)
	if op = pb.rankByLocks(c, op); pb.publishRebased(c, op) {
		return
	}
	old := pb.tree.Get(c.path)
	synced, unseen := old, pb.isConcurrentSave(c)
	var opened *merkle.Entry
	if unseen {
		opened, _ = pb.staleSaveBase(c)
		pb.editors.SavedUnseen(c.path)
	}
	// A gap in its version lets a stale save keep the name, and has the synced content's holders make the copy. Only
	// this node may have had the result of its own merge, so that is replaced like a version that was not here.
	madeOn, stale := pb.isStale(c)
	if stale = stale && !unseen; stale {
		pb.editors.NoteLoaded(c.path)
	}
	unseen = unseen || stale && old.Version.Origin().Node == pb.self
	if pb.closeToOpen.Saved(c.path); unseen {
		for _, in := range pb.at(c.path).incoming {
			in.own = false
		}
		pb.backlog.enqueue(&incoming{path: c.path, theirs: synced})
		synced = nil
	}
	if opened != nil && (c.attrs == nil || opened.Content != c.attrs.Content) { // on that version, it can be merged like any other edit
		// It needs a gap only if its vector would claim the content of old.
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
		if c.movedHere { // its edit has come to nothing, as when the mtime has only lost its fraction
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
		synced = nil // it is no base for a merge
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

// publishBatch publishes changes that peers must apply together.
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

// approve publishes held changes: those at and below the given paths, or all that are not being reverted.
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
		if pb.at(path).held.ofCopy() { // the user was told that it may be older, so it is no stale save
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
