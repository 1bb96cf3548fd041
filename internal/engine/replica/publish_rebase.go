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

// Rebase: a change has its lock, but has not seen a peer's version. This node combines the two before it publishes.
// Depending on the policy it merges them, or keeps one as a conflict copy or in the history. The result has seen both.
// A synced version can conflict in the same way, if both were made without locks. It is rebased as an empty change (see
// beginLockedMerge). With a version from a store, that is done without the lock if none can be had.

const (
	rebasePoll     = 20 * time.Millisecond  // the polling interval of a waiting rebase
	mergeLockRetry = 200 * time.Millisecond // between the tries of a conflict to get its lock

	// Texts are merged at the same time until their sizes add up to maxMerging. Each counts as minMerging at least.
	maxMerging = 2 * textmerge.MaxBytes
	minMerging = maxMerging / 64
)

// A rebase combines a change with a peer's version, its concurrent version, under a lock.
type rebase struct {
	c     *change
	in    *incoming
	base  *merkle.Entry // the common ancestor; nil: unknown
	plan  reconcile.Plan
	since time.Time
	tries int  // of the concurrent version, when the rebase began
	used  bool // a delegation is in use until it is over

	text    reconcile.Text
	outcome reconcile.Outcome
	attrs   merkle.Attributes // of the outcome, unless the concurrent version's content wins
	made    placer.Content    // the merged file
}

// beginLockedMerge begins to resolve, under a lock, the conflict between the synced version of a path and a peer's.
func (pb *publisher) beginLockedMerge(in *incoming) {
	path := in.path
	pb.paths.setChange(path, &change{
		path: path, cause: reconcile.LockedMerge, attrs: &pb.tree.Get(path).Attributes, disk: pb.catalog.CurrentDisk(path),
		keepBlocks: true, burstChecked: true, joined: true, fromStore: pb.planner.isFromStore(in),
	})
	pb.loop.WakeIn(0)
}

// endLockedMerge gives up resolving a conflict under a lock.
func (pb *publisher) endLockedMerge(c *change) {
	if pb.at(c.path).change == c {
		pb.paths.setChange(c.path, nil)
	}
	queue := pb.at(c.path).incoming
	baseless := slices.ContainsFunc(queue, func(in *incoming) bool { return in.baseless })
	for _, in := range queue { // where only the base is missing, another node may have it
		in.unmerged, in.baseless = in.unmerged || !baseless, baseless
	}
	pb.resume(c.path)
}

// leaveMergeToHolder is endLockedMerge for a path that another node has locked. If that is the other author, it merges
// the two. So this node asks before it makes a copy, as it does without the base.
func (pb *publisher) leaveMergeToHolder(c *change) {
	if in := pb.at(c.path).first(); in != nil && pb.o.Policy == reconcile.KeepMerged {
		in.baseless = true
	}
	pb.endLockedMerge(c)
}

// postponeLockedMerge ends a try that got no lock. Right after a reconnect that is usual: the leader of the voters has
// not answered yet. A conflict copy would be early, since the other author may be merging the two under its own lock.
func (pb *publisher) postponeLockedMerge(c *change) {
	for _, in := range pb.at(c.path).incoming {
		in.pause(reconcile.ForMajority, time.Now().Add(mergeLockRetry))
	}
	pb.resume(c.path)
}

// mayRebase reports whether a change may be rebased with a token, which is zero without a lock.
func (c *change) mayRebase(token merkle.Token) bool { return token != (merkle.Token{}) || c.fromStore }

// rebaseOf returns the rebase that a change needs now that it has its lock, or nil.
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

// keepLockFor lets an unfinished rebase keep the delegation that was just used for it.
func (pb *publisher) keepLockFor(b *rebase, used bool, now time.Time) {
	if used && b.used {
		pb.publishLocks.EndUses([]locking.Scope{onePath(b.c.path)}) // one is enough
	}
	b.used = b.used || used
	wait := time.Second
	if left := reconcile.RebaseTime - now.Sub(b.since); left > 0 {
		wait = min(left, wait)
	}
	pb.loop.WakeIn(wait)
}

// beginRebase returns the rebase that a change needs; nil: none.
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
	if pb.o.Policy != reconcile.KeepLatest && pb.backlog.databaseOf(c.path) != "" { // its copy needs a database: see withDatabaseCopy
		return nil
	}
	if pb.mountView.probe().CheckEdit(c.path) != nil || pb.isWaiting(c.path) && pb.mountView.probe().IsOpen(c.path) { // each write would make a copy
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
			in.endPause() // others wait for the lock
			if base != nil && base.Content == c.attrs.Content && pb.replacesFile(c) {
				base = nil // a different file, which must not count as unchanged
			}
			return &rebase{c: c, in: in, base: base, plan: plan, since: now, tries: in.tries, attrs: *c.attrs}
		}
	}
	return nil
}

// concurrentVersion returns the facts of a rebase.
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

// startTextMerge starts a worker that merges the texts of a rebase, unless too many merges are running.
func (pb *publisher) startTextMerge(b *rebase) {
	size := max(b.c.attrs.Size, b.in.theirs.Size, minMerging)
	if pb.merging+size > maxMerging {
		return
	}
	pb.merging += size
	b.text = reconcile.TextMerging
	// The temporary file may be handed on meanwhile: then the merge finds it gone or changed.
	fresh, temp := pb.bases.InMemory(b.base.Content), b.in.content.Temp()
	attrs := *b.c.attrs // another rebase of the change may begin before this is over
	pb.loop.Go(func() {
		m, err := pb.bases.Merge(b.c.path, &attrs, b.in.theirs, temp, b.base, fresh)
		pb.loop.Post(func() {
			pb.merging -= size
			pb.textsMerged(b, m, err)
		})
	})
}

// textsMerged continues a rebase with the result of its text merge.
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

// endRebase forgets the rebase of a path, if there is one.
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

// dropStaleRebases ends the rebases whose changes are gone.
func (pb *publisher) dropStaleRebases() {
	for path, p := range pb.paths.with(beingRebased) {
		if p.change != p.rebase.c {
			pb.endRebase(path)
		}
	}
}

// publishRebased publishes the result of a change's rebase. It returns false if the change is to be published as it is.
func (pb *publisher) publishRebased(c *change, op operation) bool {
	b, lockedMerge := pb.at(c.path).rebase, c.cause == reconcile.LockedMerge
	rebased := b != nil && b.c == c
	if !rebased && !lockedMerge {
		return false
	}
	if rebased && b.outcome != reconcile.AsFound && c.mayRebase(op.by.Token) {
		err := pb.putRebased(b, op)
		switch {
		case errors.Is(err, errChangedHere): // the new state becomes a separate change
			pb.backlog.yieldToUser(b.in, time.Now())
			fallthrough
		case err == nil:
			pb.endRebase(c.path)
			return true
		case errors.Is(err, safefs.ErrInUse): // the two versions meet again when it is closed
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

// putRebased writes the outcome of a rebase to the disk and the tree.
func (pb *publisher) putRebased(b *rebase, op operation) error {
	c, in, mine := b.c, b.in, pb.tree.Get(b.c.path)
	if info, err := pb.root.Lstat(c.path); err != nil || !folder.SameDisk(c.disk, info) {
		pb.markForScan(c.path)
		return errChangedHere
	}
	if pb.at(c.path).hashing != nil { // the running read is older, and would undo this put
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

// version returns the version with the given attributes that has seen both mine, the synced version, and the concurrent
// version.
func (b *rebase) version(op operation, mine *merkle.Entry, attrs merkle.Attributes) *merkle.Entry {
	return op.version(reconcile.Rebase(mine, b.in.theirs, &attrs, op.by), lostversions.Source{Old: mine, Concurrent: b.in.theirs})
}

// putMetadataOver gives the local file the metadata of e.
func (pb *publisher) putMetadataOver(b *rebase, e *merkle.Entry) error {
	if reconcile.SameMetadata(&e.Attributes, b.c.attrs) {
		pb.recordAsFound(b.c)
		return nil
	}
	if err := pb.applier.putMetadata(b.c.path, e, b.c); err != nil {
		return err
	}
	if !b.c.keepBlocks { // the recorded blocks are those of the old content
		pb.setDisk(b.c.path, pb.catalog.CurrentDisk(b.c.path), b.c.blocks)
	}
	return nil
}

// putTheirs applies the peer's content, and then the local change of metadata.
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

// commitRebased commits e, the result of a rebase, and logs it.
func (pb *publisher) commitRebased(b *rebase, e, mine *merkle.Entry, op operation) {
	v := newVersion{path: b.c.path, entry: e, base: mine}
	switch b.outcome {
	case reconcile.Merged:
		if v.merged = b.in.theirs; b.c.fromStore {
			v.joint = reconcile.Joint(mine, v.merged, e)
		}
		pb.log.Info("merged with a peer's change", "path", v.path)
	case reconcile.Beside: // noteConflict has logged it
	default:
		pb.log.Info("handled a peer's concurrent change", "path", v.path, "policy", pb.o.Policy.String())
	}
	op.commit(v)
}
