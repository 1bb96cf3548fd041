package replica

import (
	"slices"
	"strings"
	"time"

	"resonate/folder"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/disk/evidence"
	"resonate/replica/internal/core/disk/fsclock"
	"resonate/replica/internal/core/disk/reader"
	"resonate/replica/internal/core/peers/recent"
	"resonate/replica/internal/core/safety/firstscan"
	"resonate/replica/internal/core/safety/hold"
	"resonate/replica/internal/core/state/catalog"
	"resonate/replica/internal/core/state/lineage"
)

// publishing is the loop's state of the changes that are not published yet.
type publishing struct {
	tick         fsclock.Tick // of the clock of the folder's file system
	evidence     evidence.Tracker
	reports      int // how often the watcher has reported something
	readers      *reader.Pool
	eventLane    lane
	reported     recent.Changes // the files that events have reported, which tell an edit from bulk work
	scanLane     lane
	adoptLane    lane      // takes the directories of scanLane that a peer has announced
	findings     []*change // that triageFound has not seen
	guard        burstGuard
	review       firstscan.Review
	heldUnits    hold.Units
	scans        int // under way
	scansEnded   int
	inodeSearch  catalog.InodeSearch // of the scans that are under way or queued
	interrupted  bool                // the last run did not exit cleanly
	lastScan     time.Time           // when the whole folder was last seen
	lastScanTook time.Duration
	unclean      bool   // after an unclean boot, until the first scan has ended
	before       string // the ID of that boot
	rescan       map[string]bool
	nextFlush    time.Time // see flushRests
	lockFiles    lockFileStamps
	renaming
}

// publishAll publishes changes as one operation: one stamp.
func (r *Replica) publishAll(out []*change, token merkle.Token) {
	if len(out) == 0 {
		return
	}
	lastWork := r.lastWork()
	op, err := r.begin(token)
	if err != nil {
		for _, c := range out {
			r.paths.setChange(c.path, c)
		}
		r.problems.Report(stampsOwner, folder.StateDir, "state cannot be written: "+err.Error(), "free space on the disk of "+r.folder.State)
		r.loop.WakeIn(time.Second)
		return
	}
	r.problems.Clear(stampsOwner, folder.StateDir)
	if !slices.ContainsFunc(out, isWork) {
		r.lockFiles = lockFileStamps{last: op.by.Stamp, lastWork: lastWork}
	}
	slices.SortFunc(out, publishOrder)
	renamedFiles := r.maySplit(out)
	if out[0].set != nil && len(out) > 1 && len(out) <= maxBatched {
		r.publishBatch(out, op)
	} else {
		r.publishEach(out, op)
	}
	for _, c := range out {
		mayBeRenamed := c.renamed || c.attrs == nil && r.folder.Volume.Positional // there a rename changes the ID
		if mayBeRenamed {
			r.unflushed.add(c.path, len(r.peers) == 0)
		}
		r.resume(c.path)
	}
	r.noteRenamedFiles(renamedFiles)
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
func (r *Replica) publishEach(out []*change, op operation) {
	removals, parts := r.removals(out, op.by)
	for _, c := range out {
		op.silent = parts[c]
		r.publish(c, r.operationFor(c, op))
	}
	for _, removal := range removals {
		r.announceTreeOp(removal, nil)
		r.auditTreeOp(removal, nil)
	}
}

// operationFor returns op, or a later one if c is the log of a database that op has changed: see package checkpoint.
func (r *Replica) operationFor(c *change, op operation) operation {
	if c.attrs != nil && r.checkpoints.NeedsLaterStamp(c.path, op.by.Stamp) {
		if later, err := r.begin(op.by.Token); err == nil {
			return later
		}
	}
	return op
}

// publish adds a change on disk to the tree, as a version of op.
func (r *Replica) publish(c *change, op operation) {
	if err := r.root.At("publish"); err != nil {
		r.problem(c.path, "cannot be published: "+err.Error(), "resonate retries automatically")
		r.paths.setChange(c.path, c)
		r.loop.WakeIn(time.Second)
		return
	}
	if c.moved {
		r.sessions.Announce(c.path, recent.Changed, false, nil)
		return
	}
	r.completeChange(c)
	if op = r.rankByLocks(c, op); r.publishRebased(c, op) {
		return
	}
	old := r.tree.Get(c.path)
	synced, unseen := old, r.unseenHere(c)
	var opened *merkle.Entry
	if unseen {
		opened, _ = r.savedOn(c)
		r.editors.SavedUnseen(c.path)
	}
	if r.expected.Saved(c.path); unseen {
		for _, in := range r.at(c.path).incoming {
			in.own = false
		}
		r.enqueue(&incoming{path: c.path, theirs: synced})
		synced = nil
	}
	if opened != nil && (c.attrs == nil || opened.Content != c.attrs.Content) { // on that version, it can be merged like any other edit
		// It needs a gap only if its vector would claim the content of old.
		origin := old.Version.Origin()
		synced, unseen = opened, origin.Node == r.self || opened.Version.Vector.Of(origin.Node) >= origin.Stamp
	}
	e := reconcile.Publish(synced, c.attrs, op.by)
	if synced.Live() && c.attrs != nil && r.replacesFile(c) {
		e = reconcile.Moved(&merkle.Entry{Attributes: *c.attrs}, synced, op.by)
	}
	if c.attrs == nil {
		r.dropDisk(c.path)
		r.deletions.Published(c.path, time.Now())
	} else {
		e = r.git.Indexes.Mark(c.path, r.markReplaced(c, e, synced), synced)
		e = r.checkpoints.Mark(c.path, e, synced, op.locked)
		r.recordAsFound(c)
	}
	if e == nil {
		return
	}
	e = op.version(e, lineage.Source{Old: old, Disk: c.disk, Blocks: c.blocks, Unseen: unseen || c.unseen})
	op.commit(newVersion{path: c.path, entry: e, base: synced, data: c.data})
	if c.cause == reconcile.Implied {
		r.splits.Returned(c.path)
	}
}

// publishBatch publishes changes that peers must apply together.
func (r *Replica) publishBatch(out []*change, op operation) {
	queued := make(map[*peer][]string)
	paths := make([]string, len(out))
	for i, c := range out {
		paths[i] = c.path
	}
	for _, p := range r.peers {
		queued[p] = p.Unqueue(paths)
	}
	r.sessions.AnnounceBatch(op.by, len(out), nil, func() {
		for p, paths := range queued {
			for _, path := range paths {
				p.Announce(path, false)
			}
		}
		for _, c := range out {
			r.publish(c, op)
		}
	})
}

// approve publishes held changes: those at and below the given paths, or all that are not being reverted.
func (r *Replica) approve(paths []string) (n int, err error) {
	if r.o.Mode == Receive {
		return 0, errOnlyReceives
	}
	chosen := r.choose(paths)
	if err := r.checkJournals(chosen); err != nil {
		return 0, err
	}
	approved := make(map[*change]bool)
	for path := range chosen {
		approved[r.release(path)] = true
	}
	if len(approved) > 0 {
		r.guard.Decided()
	}
	r.publishChanges(reconcile.Go, func(c *change) bool { return approved[c] })
	return len(approved), nil
}
