package reconcile

import (
	"time"

	"resonate/merkle"
	"resonate/pkg/text/textmerge"
)

// dirTimeout is how long a change waits for a new parent directory that is itself waiting for peers' versions, or
// behind another lock request. Those may in turn be waiting for the directory's contents.
const dirTimeout = 500 * time.Millisecond

// publish is Next for a path with a change: judge, lock, rebase, and then publish in the order of the tree.
func (f *Facts) publish() Step {
	c, burst := &f.Change, f.Node.Burst
	open := !c.BurstChecked && !c.InCommand
	switch {
	case burst == Hold && open && c.Attrs == nil: // directories are held with their files, whatever they wait for
		return do(DoHold)
	case c.Unpacks:
		return wait(ForQuiet)
	case c.Gathers:
		return wait(ForDirectory)
	case c.Follows.Exists():
		return await(c.Follows)
	case c.Early:
		return wait(ForScan)
	case c.Backdated:
		return wait(ForRestore)
	case c.Awaits != 0:
		return await(Wait{For: c.Awaits, Peer: c.Holder})
	case !f.Examined:
		return do(DoExamine)
	}
	destroys := !c.BurstChecked && Destroys(f.LocalState.Synced, c.Attrs) && !Fills(f.LocalState.Synced, c.Attrs)
	switch {
	case destroys && burst == Unchecked:
		return do(DoCheckBurst)
	case destroys && burst == Hold && open:
		return do(DoHold)
	case burst == Postpone && (destroys || !c.BurstChecked && c.Attrs == nil):
		return wait(ForBurst)
	// A peer would remove the file to make room for the directory's contents.
	case burst == Postpone && f.LocalState.ParentUnchecked:
		return wait(ForBurst)
	case burst == Postpone && c.Together: // some of its batch may be among those that wait
		return wait(ForBurst)
	case c.Old:
		return do(DoVerify)
	}
	// From here on, the change matches the disk, and needs no approval.
	s := f.lock()
	if s.Do == DoPublish {
		s = f.inOrder(s)
	}
	return s
}

// lock continues publish for a change that needs only its lock.
func (f *Facts) lock() Step {
	c, locks := &f.Change, f.Node.Locks
	switch {
	case locks == NoLocks:
		return f.withoutLock()
	case !f.needsLock():
		return do(DoPublish)
	case locks == LocksGranted && c.Lock == LockUntried:
		return do(DoTakeLock)
	case c.Lock == LockHad && f.Concurrent.Entry != nil:
		return f.rebase()
	case c.Lock == LockHad:
		return do(DoPublish)
	case c.LockSkipped:
		return f.withoutLock()
	case locks == LocksGranted:
		return do(DoAskLock)
	}
	return wait(ForMajority)
}

// withoutLock continues publish for a change that gets no lock. It has a concurrent version only if that is from a
// store.
func (f *Facts) withoutLock() Step {
	s := do(DoPublish)
	if f.Concurrent.Entry != nil {
		s = f.rebase()
	}
	s.Unlocked = s.Do == DoPublish
	return s
}

// needsLock reports whether a change really changes something, and is not merely implied by peers' versions.
func (f *Facts) needsLock() bool {
	c, p := &f.Change, &f.LocalState
	return c.Cause == LockedMerge || c.Cause == Edited && (Unseen(p.Synced, p.OnDisk, c.Attrs) || differs(p.Synced, c.Attrs))
}

// inOrder returns s, unless another change has to be published first.
func (f *Facts) inOrder(s Step) Step {
	c := &f.Change
	switch o := c.Order; {
	case o.Dir != "" && o.DirStuck < dirTimeout:
		return Step{Do: DoWait, For: ForPath, Path: o.Dir, Delay: dirTimeout - o.DirStuck}
	case o.Dir == "" && o.BelowFile && c.Cause != LockedMerge: // it was in a directory that existed only for a moment
		return do(DoRescan)
	case o.DeletionsBelow:
		return wait(ForDeletions)
	}
	return s
}

// An Outcome is the result of combining a change with its concurrent version. Every outcome but AsFound has seen both.
type Outcome uint8

// The outcomes.
const (
	AsFound        Outcome = iota // the change alone; the conflict is resolved without a merge
	OnTop                         // the change, with the metadata of both if the texts were merged
	MergedMetadata                // the change, with the metadata that the concurrent version has changed
	Beside                        // the change, and the concurrent version becomes a conflict copy
	Merged                        // a merge of both texts
	Theirs                        // the concurrent version
	TheirContent                  // the concurrent version's content, with the metadata that was changed here
)

const (
	// RebaseTime is how long a change waits under its lock for the content of a concurrent version that it would merge
	// with.
	RebaseTime = 10 * time.Second
	// rebaseTries is how often fetching a concurrent version's content may fail under the lock. A failure means that
	// its author has changed it again. That node is waiting for the lock, and will merge the two itself.
	rebaseTries = 1
)

// rebase continues publish for a change that has its lock, and a concurrent version.
func (f *Facts) rebase() Step {
	v, goal := &f.Concurrent, f.goal()
	publish := func(o Outcome) Step { return Step{Do: DoPublish, Outcome: o} }
	switch {
	case goal != Merged && goal != TheirContent && (goal != Theirs || v.Entry.Kind != merkle.File):
		return publish(goal)
	// From here on, the goal needs the concurrent version's content.
	case v.Text == TextMerged:
		return publish(Merged)
	case v.Text == TextAsFound:
		return publish(OnTop)
	case v.Text == TextClashes && v.Loses:
		return publish(Beside)
	case v.Text == TextClashes, v.Text == TextFailed:
		return publish(AsFound)
	case v.Text == TextMerging:
		return wait(ForMerge)
	case v.Fetching:
		return wait(ForContent)
	case v.Fetched && goal == Merged:
		return do(DoMerge)
	case v.Fetched:
		return publish(goal)
	case v.Tries >= rebaseTries, goal == Merged && v.Age > RebaseTime:
		return publish(AsFound)
	case v.Pause > 0:
		return waitUpTo(ForRetry, v.Pause)
	}
	return do(DoFetch)
}

// goal returns the outcome of a rebase if all goes well. If one side has changed only metadata, the two are combined,
// whatever the content. Otherwise the policy decides.
func (f *Facts) goal() Outcome {
	mine, v, base := f.Change.Attrs, f.Concurrent.Entry, f.Concurrent.Base
	files := base != nil && mine.Kind == merkle.File && v.Kind == merkle.File && mine.Link.IsZero() && v.Link.IsZero()
	switch {
	case files && v.Content == base.Content:
		return MergedMetadata
	case files && mine.Content == base.Content:
		return TheirContent
	case f.policy() == KeepLatest:
		return f.latest()
	case f.policy() == KeepCopy || base == nil || !mergeable(mine, v):
		return AsFound
	}
	return Merged
}

// latest is goal for KeepLatest: the content that was changed last wins, whichever had the lock first.
func (f *Facts) latest() Outcome {
	mine, v := f.Change.Attrs, f.Concurrent.Entry
	last := f.Change.Cause != LockedMerge || f.Concurrent.Loses
	if v.Kind == merkle.File && mine.Kind == merkle.File && v.MTime != mine.MTime {
		last = mine.MTime > v.MTime
	}
	switch {
	case v.IsDir() || mine.Kind == merkle.Dir:
		return AsFound
	case last:
		return OnTop
	}
	return Theirs
}

// mergeable reports whether two files may be texts that can be merged, judging only by their metadata.
func mergeable(mine *merkle.Attributes, theirs *merkle.Entry) bool {
	return mine.Kind == merkle.File && theirs.Kind == merkle.File &&
		max(mine.Size, theirs.Size) <= textmerge.MaxBytes && mine.Link.IsZero() && theirs.Link.IsZero()
}
