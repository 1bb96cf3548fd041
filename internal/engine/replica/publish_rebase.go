package replica

import (
	"errors"
	"math"
	"slices"
	"time"

	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/merge/basestore"
	"resonate/internal/engine/merge/mergebase"
	"resonate/internal/engine/state/lostversions"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/locking"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/text/textmerge"
)

// Two users may edit a file at almost the same time. The node that gets the lock second then has a change that has not
// seen the other node's version, the concurrent version. It rebases the change: it combines the two while it holds the
// lock, and publishes one version that has seen both. So no other node has a conflict to resolve. Depending on the
// policy, the texts are merged, or one side becomes a conflict copy or goes to the history.
//
// reconcile.Next chooses the steps of a rebase, which may take several turns:
//
//	begin    The change has its lock, and a conflicting version is queued at its path (beginRebase).
//	fetch    The content of the concurrent version is downloaded, if the outcome needs it.
//	merge    A worker merges the texts into a temporary file (startTextMerge).
//	publish  The outcome is written to the disk and the tree (putRebased).
//
// The rebase keeps its lock until it ends. It is dropped if the lock is lost, or if the user saves again. If it fails,
// the change is published as it was found, and the two versions meet as an ordinary conflict.
//
// A version that is already published can conflict with a peer's in the same way, if both were made without locks. A
// locked merge resolves that: it is a change that changes nothing, and exists only to take the lock and be rebased. If
// the peer's version comes from a store, and no lock can be had, the merge is done without one.

const (
	rebasePoll     = 20 * time.Millisecond  // how often a rebase retries a fetch that has to wait
	mergeLockRetry = 200 * time.Millisecond // how often a merge of two published versions asks for its lock

	// maxMerging limits the total size of the texts that are merged at the same time. Each text counts as at least
	// minMerging, which also limits the number of workers.
	maxMerging = 2 * textmerge.MaxBytes
	minMerging = maxMerging / 64
)

// A rebase is the state of combining a local change with a peer's concurrent version.
type rebase struct {
	c     *change
	in    *incoming
	base  *merkle.Entry // the common ancestor; nil: unknown
	plan  reconcile.Plan
	since time.Time
	tries int  // in.tries when the rebase began
	used  bool // the rebase keeps a delegation in use, which endRebase releases

	text    reconcile.Text
	outcome reconcile.Outcome
	attrs   merkle.Attributes // the attributes of the outcome, unless the concurrent content wins
	made    placer.Content    // the merged file
}

// beginLockedMerge starts to merge an incoming version with the synced one under the path's lock. It adds a local
// change that changes nothing, and exists only to take the lock and be rebased.
func (pb *publisher) beginLockedMerge(in *incoming) {
	path := in.path
	pb.paths.setChange(path, &change{
		path: path, cause: reconcile.LockedMerge, attrs: &pb.tree.Get(path).Attributes, disk: pb.catalog.CurrentDisk(path),
		keepBlocks: true, burstChecked: true, joined: true, fromStore: pb.planner.isFromStore(in),
	})
	pb.loop.WakeIn(0)
}

// endLockedMerge gives up merging two published versions under the lock. The incoming versions of the path are then
// handled as ordinary conflicts.
func (pb *publisher) endLockedMerge(c *change) {
	if pb.at(c.path).change == c {
		pb.paths.setChange(c.path, nil)
	}
	queue := pb.at(c.path).incoming
	baseless := slices.ContainsFunc(queue, func(in *incoming) bool { return in.baseless })
	// If only the merge base is missing here, another node may have it and merge the versions.
	for _, in := range queue {
		in.unmerged, in.baseless = in.unmerged || !baseless, baseless
	}
	pb.resume(c.path)
}

// leaveMergeToHolder gives up merging two published versions, because another node has locked the path. That node may
// be the other author, and merge the two versions itself. So the version is marked as baseless, which makes this node
// ask the author before it makes a conflict copy.
func (pb *publisher) leaveMergeToHolder(c *change) {
	if in := pb.at(c.path).first(); in != nil && pb.o.Policy == reconcile.KeepMerged {
		in.baseless = true
	}
	pb.endLockedMerge(c)
}

// postponeLockedMerge schedules another try to merge two published versions, after the lock could not be had. That is
// usual right after a reconnect, when the leader of the voters has not answered yet. It is too early for a conflict
// copy, because the other author may be merging the two versions under its own lock.
func (pb *publisher) postponeLockedMerge(c *change) {
	for _, in := range pb.at(c.path).incoming {
		in.pause(reconcile.ForMajority, time.Now().Add(mergeLockRetry))
	}
	pb.resume(c.path)
}

// mayRebase reports whether c may be combined with a peer's concurrent version before it is published. That needs a
// lock, and so a token that is not zero, unless the version comes from a store.
func (c *change) mayRebase(token merkle.Token) bool { return token != (merkle.Token{}) || c.fromStore }

// rebaseOf returns the rebase of a change that has its lock, or nil if it needs none. It continues the path's rebase if
// that is for the same change and a version that is still queued, and otherwise begins a new one.
func (pb *publisher) rebaseOf(c *change, token merkle.Token, now time.Time) *rebase {
	p := pb.at(c.path)
	if b := p.rebase; b != nil && b.c == c && slices.Contains(p.incoming, b.in) {
		return b
	}
	pb.endRebase(c.path)
	b := pb.beginRebase(c, token, now)
	pb.paths.setRebase(c.path, b)
	return b
}

// keepLockFor keeps a delegation in use while the rebase b is unfinished, so that no other node can take it, and
// schedules the next check of b. used is true if the caller has just begun a use of the delegation.
func (pb *publisher) keepLockFor(b *rebase, used bool, now time.Time) {
	if used && b.used {
		pb.publishLocks.EndUses([]locking.Scope{onePath(b.c.path)}) // The rebase needs only one use.
	}
	b.used = b.used || used
	wait := time.Second
	if left := reconcile.RebaseTime - now.Sub(b.since); left > 0 {
		wait = min(left, wait)
	}
	pb.loop.WakeIn(wait)
}

// beginRebase returns a new rebase of c against the latest queued version that conflicts with it. It returns nil if
// there is none, or if c is of a kind that is never rebased.
func (pb *publisher) beginRebase(c *change, token merkle.Token, now time.Time) *rebase {
	mine := pb.tree.Get(c.path)
	queue := pb.at(c.path).incoming
	if len(queue) == 0 || pb.o.Mode != Both || c.attrs == nil || c.links > 1 || !mine.Live() || mine.IsDir() ||
		pb.at(c.path).held != nil || pb.isConcurrentSave(c) || !c.mayRebase(token) || pb.lostVersions.IsCrashRemnant(c.disk, c.blocks) {
		return nil
	}
	if _, stale := pb.isStale(c); stale || pb.newcomer.Yields(c.path) {
		return nil
	}
	// The conflict copy of a journal is useless without a copy of its database: see withDatabaseCopy.
	if pb.o.Policy != reconcile.KeepLatest && pb.backlog.databaseOf(c.path) != "" {
		return nil
	}
	// A program still has the file open, so each of its further writes would cause another conflict copy.
	if pb.mountView.probe().CheckEdit(c.path) != nil || pb.isWaiting(c.path) && pb.mountView.probe().IsOpen(c.path) {
		return nil
	}
	pb.completeChange(c)
	e := mine
	if c.cause != reconcile.LockedMerge {
		e = reconcile.Publish(mine, c.attrs, reconcile.Author{Node: pb.self, Stamp: math.MaxInt64, Token: token})
		e = pb.checkpoints.Annotate(c.path, e, mine, c.forCheckpoints(pb.at(c.path), pb.rankByLocks(c, operation{}).locked))
	}
	for i, in := range slices.Backward(queue) {
		seen := func(next *incoming) bool {
			return next.theirs.Version.Vector.Compare(in.theirs.Version.Vector) == merkle.After
		}
		if e == nil || in.own || in.forgottenBy != nil || slices.ContainsFunc(queue[i+1:], seen) {
			continue
		}
		plan, base := reconcile.Merge(c.path, e, in.theirs), pb.bases.Common(c.path, in.theirs)
		if plan.Copy != nil || plan.Entry != nil && reconcile.Combines(base, e, in.theirs) {
			in.prioritize()
			in.endPause() // Other nodes may be waiting for the lock.
			if base != nil && base.Content == c.attrs.Content && pb.replacesFile(c) {
				// The user has put a different file here. Its content equals the base, but it must not count as
				// unchanged.
				base = nil
			}
			return &rebase{c: c, in: in, base: base, plan: plan, since: now, tries: in.tries, attrs: *c.attrs}
		}
	}
	return nil
}

// concurrentVersion describes the state of b for reconcile.Next.
func (b *rebase) concurrentVersion(now time.Time) reconcile.ConcurrentVersion {
	in := b.in
	return reconcile.ConcurrentVersion{
		Entry: in.theirs, Base: b.base, Loses: b.plan.Copy == in.theirs, Age: now.Sub(b.since),
		Fetching: in.inProgress(), Fetched: in.content.Ready(), Tries: in.tries - b.tries, Pause: in.obstacle.until.Sub(now), Text: b.text,
	}
}

// advanceRebase takes the next step of a rebase, and returns it.
func (pb *publisher) advanceRebase(b *rebase, f *reconcile.Facts, now time.Time) reconcile.Step {
	f.Concurrent = b.concurrentVersion(now)
	s := reconcile.Next(*f)
	switch s.Do {
	case reconcile.DoPublish:
		if b.outcome = s.Outcome; s.Outcome == reconcile.MergedMetadata {
			b.attrs = reconcile.MergeMetadata(&b.base.Attributes, b.c.attrs, &b.in.theirs.Attributes)
		}
	case reconcile.DoFetch:
		if err := pb.applier.fetch(b.in); errors.As(err, new(obstacle)) {
			pb.loop.WakeIn(rebasePoll)
		} else if err != nil {
			pb.log.Debug("not merged", "path", b.c.path, "cause", err)
			b.text = reconcile.TextFailed
			return pb.advanceRebase(b, f, now)
		}
	case reconcile.DoMerge:
		pb.startTextMerge(b)
	}
	if s.Delay > 0 {
		pb.loop.WakeIn(s.Delay)
	}
	return s
}

// startTextMerge starts a worker that merges the texts of a rebase. It does nothing if the running merges already use
// too much memory. The end of one of them wakes the loop for another try.
func (pb *publisher) startTextMerge(b *rebase) {
	size := max(b.c.attrs.Size, b.in.theirs.Size, minMerging)
	if pb.merging+size > maxMerging {
		return
	}
	pb.merging += size
	b.text = reconcile.TextMerging
	// The loop may put the temporary file to another use while the worker runs. The merge then finds it gone or
	// changed.
	fresh, temp := pb.bases.InMemory(b.base.Content), b.in.content.Temp()
	// The worker gets a copy, because another rebase of the change may begin before it has finished.
	attrs := *b.c.attrs
	pb.loop.Go(func() {
		m, err := pb.bases.Merge(b.c.path, &attrs, b.in.theirs, temp, b.base, fresh)
		pb.loop.Post(func() {
			pb.merging -= size
			pb.textsMerged(b, m, err)
		})
	})
}

// textsMerged runs on the loop, and records the result of a text merge in b. If b has ended meanwhile, it only removes
// the merged file.
func (pb *publisher) textsMerged(b *rebase, m mergebase.Merged, err error) {
	pb.loop.WakeIn(0)
	over := pb.at(b.c.path).rebase != b
	if m.Temp != "" && (over || err != nil) {
		pb.temps.RemoveOrRetry("rebase.remove", m.Temp)
	}
	switch {
	case over:
	case errors.Is(err, textmerge.ErrConflict), errors.Is(err, textmerge.ErrBinary), errors.Is(err, textmerge.ErrTooLarge):
		pb.log.Debug("not merged", "path", b.c.path, "cause", err)
		b.text = reconcile.TextClashes
	case errors.Is(err, errChangedHere):
		pb.endRebase(b.c.path)
		pb.forceRehash(b.c.path)
		pb.markForScan(b.c.path)
	case err != nil:
		pb.log.Debug("not merged", "path", b.c.path, "cause", err)
		b.text, b.in.baseless = reconcile.TextFailed, errors.Is(err, basestore.ErrAbsent)
	case m.Temp == "":
		b.attrs, b.text = m.Attrs, reconcile.TextAsFound
	default:
		pb.bases.Keep(b.c.path, b.in.theirs.Content, m.Theirs)
		pb.bases.Keep(b.c.path, m.Attrs.Content, m.Text)
		b.attrs, b.text = m.Attrs, reconcile.TextMerged
		b.made = placer.Written(m.Temp, m.Disk, m.Blocks)
	}
}

// endRebase ends the rebase of a path, if there is one. It releases the delegation, and removes an unused merged file.
func (pb *publisher) endRebase(path string) {
	b := pb.at(path).rebase
	if b == nil {
		return
	}
	pb.paths.setRebase(path, nil)
	if b.used {
		pb.publishLocks.EndUses([]locking.Scope{onePath(path)})
	}
	if b.made.Ready() {
		pb.temps.RemoveOrRetry("rebase.remove", b.made.Temp())
	}
}

// dropStaleRebases ends the rebases whose changes have been dropped or replaced by newer ones.
func (pb *publisher) dropStaleRebases() {
	for path, p := range pb.paths.with(beingRebased) {
		if p.change != p.rebase.c {
			pb.endRebase(path)
		}
	}
}

// publishRebased publishes the outcome of the rebase of c. It returns false if the caller is to publish c as it was
// found. It always returns true if c is a locked merge, a change that exists only to merge two published versions under
// the lock, because that has no content to publish.
func (pb *publisher) publishRebased(c *change, op operation) bool {
	b, lockedMerge := pb.at(c.path).rebase, c.cause == reconcile.LockedMerge
	rebased := b != nil && b.c == c
	if !rebased && !lockedMerge {
		return false
	}
	if rebased && b.outcome != reconcile.AsFound && c.mayRebase(op.by.Token) {
		err := pb.putRebased(b, op)
		switch {
		case errors.Is(err, errChangedHere):
			// The user has saved again. The scan finds that as a new change.
			pb.backlog.yieldToUser(b.in, time.Now())
			fallthrough
		case err == nil:
			pb.endRebase(c.path)
			return true
		case errors.Is(err, safefs.ErrInUse):
			// A program has the file open. The two versions are reconciled when it is closed.
			pb.endRebase(c.path)
			pb.resume(c.path)
			return lockedMerge
		}
		pb.log.Warn("cannot write the merged file: both versions are kept", "path", c.path, "cause", err)
	}
	pb.endRebase(c.path)
	switch {
	case !lockedMerge:
	case c.mayRebase(op.by.Token):
		pb.endLockedMerge(c)
	default:
		pb.postponeLockedMerge(c)
	}
	return lockedMerge
}

// putRebased writes the outcome of a rebase to the disk and the tree. It returns errChangedHere if the user has changed
// the file again since the change was found.
func (pb *publisher) putRebased(b *rebase, op operation) error {
	c, in, mine := b.c, b.in, pb.tree.Get(b.c.path)
	if info, err := pb.root.Lstat(c.path); err != nil || !folder.SameDisk(c.disk, info) {
		pb.markForScan(c.path)
		return errChangedHere
	}
	// A read of the file is running. Its result would describe the file before this write, and so undo it.
	if pb.at(c.path).hashing != nil {
		return errChangedHere
	}
	e := b.version(op, mine, b.attrs)
	if b.outcome != reconcile.Merged {
		e = pb.withReplacement(c, e, mine)
	}
	var err error
	switch b.outcome {
	case reconcile.Beside:
		if _, err = pb.applier.applyCopyOfTheirs(in, reconcile.Plan{Copy: in.theirs, CopyPath: b.plan.CopyPath}, pb.applier.flushNow); err == nil {
			pb.recordAsFound(c)
		}
	case reconcile.OnTop, reconcile.MergedMetadata:
		err = pb.putMetadataOver(b, e)
	case reconcile.Merged:
		err = pb.applier.put(pb.applier.newPut(c.path, e, &b.made, c))
	case reconcile.Theirs, reconcile.TheirContent:
		e, err = pb.putTheirs(b, mine, op)
	}
	if err == nil {
		pb.commitRebased(b, e, mine, op)
	}
	return err
}

// version returns a new version of op with the given attributes. It has seen both mine, the synced version, and the
// concurrent version.
func (b *rebase) version(op operation, mine *merkle.Entry, attrs merkle.Attributes) *merkle.Entry {
	return op.version(reconcile.Rebase(mine, b.in.theirs, &attrs, op.by), lostversions.Source{Old: mine, Concurrent: b.in.theirs})
}

// putMetadataOver keeps the content of the local file, and gives it the metadata of e.
func (pb *publisher) putMetadataOver(b *rebase, e *merkle.Entry) error {
	if reconcile.SameMetadata(&e.Attributes, b.c.attrs) {
		pb.recordAsFound(b.c)
		return nil
	}
	if err := pb.applier.putMetadata(b.c.path, e, b.c); err != nil {
		return err
	}
	// The record still has the block list of the old content.
	if !b.c.keepBlocks {
		pb.setDisk(b.c.path, pb.catalog.CurrentDisk(b.c.path), b.c.blocks)
	}
	return nil
}

// putTheirs replaces the local file with the concurrent version, and returns the new version. For the outcome
// TheirContent, it then applies the local change of metadata again.
func (pb *publisher) putTheirs(b *rebase, mine *merkle.Entry, op operation) (*merkle.Entry, error) {
	v := b.in.theirs
	e := b.version(op, mine, v.Attributes)
	put, err := pb.applier.putOf(b.in, e, b.c)
	if err == nil {
		err = pb.applier.put(put)
	}
	if err != nil || b.outcome == reconcile.Theirs {
		return e, err
	}
	attrs := reconcile.MergeMetadata(&b.base.Attributes, b.c.attrs, &v.Attributes)
	attrs.Size, attrs.MTime, attrs.Content = v.Size, v.MTime, v.Content
	if reconcile.SameMetadata(&attrs, &v.Attributes) {
		return e, nil
	}
	withMetadata := b.version(op, mine, attrs)
	if err := pb.applier.putMetadata(b.c.path, withMetadata, nil); err != nil {
		pb.log.Warn("cannot apply a metadata-only change: it is dropped", "path", b.c.path, "cause", err)
		return e, nil
	}
	return withMetadata, nil
}

// commitRebased puts e, the result of a rebase, in the tree, and logs it.
func (pb *publisher) commitRebased(b *rebase, e, mine *merkle.Entry, op operation) {
	v := newVersion{path: b.c.path, entry: e, base: mine}
	switch b.outcome {
	case reconcile.Merged:
		if v.merged = b.in.theirs; b.c.fromStore {
			v.joint = reconcile.Joint(mine, v.merged, e)
		}
		pb.log.Info("merged with a peer's change", "path", v.path)
	case reconcile.Beside: // noteConflict has logged it.
	default:
		pb.log.Info("handled a peer's concurrent change", "path", v.path, "policy", pb.o.Policy.String())
	}
	op.commit(v)
}
