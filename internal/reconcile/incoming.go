package reconcile

import (
	"time"

	"resonate/merkle"
)

const (
	// The deletion of a rule file waits for that of its directory, since a large directory takes time to delete. It
	// waits until nothing has changed for rulesLinger, but no longer than rulesWait.
	rulesLinger = 2 * time.Second
	rulesWait   = 30 * time.Second

	// mergeTimeout is how long a conflict waits for locks to be available. When a network returns, the leader may be
	// dialled 5 seconds after another peer, and then has to reach this node's log.
	mergeTimeout      = 15 * time.Second
	mergePollInterval = 20 * time.Millisecond // interval of polling during that wait
)

// receive is Next for a path that has an incoming version, and nothing to publish first.
func (f *Facts) receive() Step {
	t := &f.Incoming
	switch {
	case t.Fetching:
		return wait(ForContent)
	case t.Batch == BatchPacked:
		return wait(ForBatch)
	case f.Node.Recovering && !f.undoes(): // the state of the disk is judged first
		return wait(ForScan)
	case f.Undoable:
		return wait(ForCommand)
	case f.Fenced:
		return wait(ForFence)
	case f.undoes() && t.Lost && f.Node.Complete, f.Held == Undoing && t.Sourceless: // no node has the synced content any more
		return do(DoRelease)
	case t.Awaits != "":
		return waitAt(t.Awaits)
	case t.Pause > 0 && t.PauseReason == ForMetered:
		return wait(ForMetered)
	case t.Pause > 0:
		return waitUpTo(t.PauseReason, t.Pause)
	case !f.Examined:
		return do(DoExamine)
	}
	mine := f.LocalState.Synced
	switch {
	case f.ruleFileDelay() > 0: // the files that it ignored would look new, and bring the directory back
		return await(Wait{For: ForRules, Delay: f.ruleFileDelay(), Limit: rulesWait - t.Age})
	case t.Entry.Kind > merkle.Tombstone:
		return do(DoRefuse)
	case f.LocalState.DeletedEverywhere:
		return do(DoDrop)
	case (t.Forgotten || t.Own) && !merkle.SameEntry(mine, t.Entry): // another version has been synced since
		return do(DoDrop)
	case t.Forgotten:
		return do(DoDelete)
	case t.Own && !f.lacksSynced():
		return do(DoDrop)
	case t.Own && t.Followed && t.Lost && f.Node.Complete && f.Held == NotHeld && f.LocalState.OnDisk == 0:
		return do(DoDelete) // no node has it any more, so only the next queued version is left
	case f.LocalState.OldDatabase != "":
		return waitAt(f.LocalState.OldDatabase)
	case f.LocalState.GitUnread:
		return waitUpTo(ForRepository, mergePollInterval)
	case f.keepsSynced(), t.Sourceless && f.Held == NotHeld:
		return do(DoRepublish)
	}
	plan := f.Plan()
	s := f.follow(plan)
	if s.Plan == (Plan{}) {
		s.Plan = plan
	}
	return s
}

// inTurn returns s, unless that would let a version into the tree ahead of others of its repository or database, or
// a deletion ahead of new files. This also holds for a version that is not stored here: peers take it from the tree.
func (f *Facts) inTurn(s Step) Step {
	switch s.Do {
	case DoPut, DoSkip, DoStoreOffDisk, DoLockForMerge, DoDelete:
		if f.Incoming.Early {
			return Step{Do: DoWait, For: ForUnit, Path: f.Incoming.After}
		}
		fallthrough
	case DoAwaitBatch:
		if f.Incoming.Follows.Exists() {
			return await(f.Incoming.Follows)
		}
	}
	return s
}

// keepsSynced reports whether the path should stay as it is on the disk, although the announced version may be newer.
// That version is then a save that the disk has lost, a crash remnant, or the deletion of what is still needed.
func (f *Facts) keepsSynced() bool {
	p, theirs := &f.LocalState, f.Incoming.Entry
	if f.Incoming.Own || f.Held != NotHeld || p.Yields || p.Ignored || p.Synced.Live() && p.OnDisk == 0 {
		return false
	}
	undoesDeletion := isCrashRemnant(theirs) && p.Synced != nil && !p.Synced.Live() && Concurrent(p.Synced, theirs)
	outranks := Outranks(p.Synced, theirs) && !p.Synced.Version.Vector.Covers(theirs.Version.Vector)
	return p.LostSave || p.GitNeeds || p.RulesNeeded || undoesDeletion || outranks
}

// ruleFileDelay returns how much longer the deletion of a rule file must wait.
func (f *Facts) ruleFileDelay() time.Duration {
	t := &f.Incoming
	if t.Entry.Live() || !t.RuleFile || f.LocalState.OnDisk == 0 {
		return 0
	}
	return min(rulesLinger-min(t.Age, f.Node.Quiet), rulesWait-t.Age)
}

// lacksSynced reports whether the disk lacks all or part of the synced version, and should have it.
func (f *Facts) lacksSynced() bool {
	switch p := &f.LocalState; {
	case f.Held == Undoing:
		return true
	case p.OnDisk == 0:
		return !p.Unwanted
	default:
		return !p.Fits
	}
}

// restores reports whether the announced version is the synced one, and must be written to disk again.
func (f *Facts) restores() bool {
	return f.Incoming.Own || f.Held == Undoing && merkle.SameEntry(f.LocalState.Synced, f.Incoming.Entry)
}

// Plan returns the result of merging the synced version and the announced one. It needs LocalState.Synced and
// LocalState.Put.
func (f *Facts) Plan() Plan {
	if f.restores() {
		return Plan{Entry: f.LocalState.Synced}
	}
	switch mine, theirs := f.LocalState.Synced, f.Incoming.Entry; f.LocalState.Superseded {
	case nil:
	case theirs:
		return Plan{Entry: join(mine, theirs)}
	default:
		return Plan{Entry: join(theirs, mine)}
	}
	plan := joinEqual(Merge(f.Path, f.LocalState.Synced, f.Incoming.Entry), f.LocalState.Synced, f.Incoming.Entry, f.LocalState.AuthorAway)
	if mine, theirs := f.LocalState.Synced, f.Incoming.Entry; mine.Live() && theirs.Live() && Concurrent(mine, theirs) {
		plan.Entry = limitGuess(limitGuess(plan.Entry, mine), theirs)
	}
	if mine, theirs := f.LocalState.Synced, f.Incoming.Entry; f.LocalState.FromJoiningNode && theirs.Live() && !Related(mine, theirs) {
		plan = giveWay(f.Path, mine, theirs)
	}
	if f.LocalState.Yields || f.LocalState.Resolved && plan.Copy != nil {
		return Plan{Entry: f.Incoming.Entry}
	}
	if mine := f.LocalState.Synced; f.LocalState.Forked && f.Held == NotHeld && plan == (Plan{Entry: f.Incoming.Entry}) &&
		!mine.IsDir() && !merkle.SameContent(mine, plan.Entry) {
		plan.Copy, plan.CopyPath = mine, ConflictPath(f.Path, mine)
	}
	if theirs := f.Incoming.Entry; f.LocalState.FromStore && plan == (Plan{}) && isLostTo(theirs, f.LocalState.Synced) {
		plan.Copy, plan.CopyPath = theirs, ConflictPath(f.Path, theirs)
	}
	if a, b := f.LocalState.Synced, f.Incoming.Entry; plan.Copy != nil && (gitNeedsNoCopy(f.Path, a, b) || desktopNeedsNoCopy(f.Path, a, b)) {
		return Plan{Entry: plan.Entry}
	}
	put := f.LocalState.Put != nil && merkle.SameEntry(f.LocalState.Put, plan.Copy)
	if put && plan.Entry != nil && plan.Entry.Version.Token.Compare(plan.Copy.Version.Token) > 0 {
		return Plan{Entry: plan.Entry} // the script got no answer, and a later lock has put something else
	}
	return plan
}

// follow continues receive for a version that is wanted, and chooses the next step towards plan.
func (f *Facts) follow(plan Plan) Step {
	p := &f.LocalState
	needed := f.Incoming.Own && f.Incoming.Followed // by the conflict queued behind it
	lazy := p.MayLack && !needed && p.LastWritten == 0 && f.Held == NotHeld && !p.Unstorable && !p.Refused
	switch {
	case plan == Plan{}:
		return do(DoUpdateTree)
	case !f.restores() && plan.Copy == nil && f.Held != NotHeld && plan.KeepsContent(p.Synced),
		p.LocalWork && plan.Copy == nil && p.Synced.Live() && merkle.SameContent(p.Synced, plan.Entry):
		return do(DoUpdateTree) // the content is the same, so the held change is not affected
	// From here on, the plan would change the disk. First come the cases in which it must not, need not, or cannot.
	case p.Ignored:
		return do(DoSkip)
	case lazy && !p.DirReady:
		return do(DoCreateParent)
	case lazy && f.Incoming.Uploading && plan == Plan{Entry: f.Incoming.Entry}:
		return wait(ForUpload)
	case lazy:
		return do(DoSkip)
	case p.StaleLink:
		return do(DoUnlink)
	case plan.Entry.Live() && p.Refused:
		return f.storeOffDisk(plan)
	// From here on, the disk changes. A conflict needs both contents, and may need a lock.
	case f.needsSynced(plan) && plan.Copy == p.Synced && f.Incoming.Entry.Version.Vector.Covers(p.Synced.Version.Vector):
		plan = plan.LeftToOthers(f.Incoming.Entry) // the synced version cannot be restored: this one would overtake it
		s := f.put(plan)
		s.Plan = plan
		return s
	case f.needsSynced(plan) && p.Replaced: // the conflict is with that later version, and peers may have no other
		return do(DoDefer)
	case f.needsSynced(plan):
		return do(DoRestore)
	}
	if s, waits := f.resolveConflict(plan); waits {
		return s
	}
	return f.put(plan)
}

// storeOffDisk continues follow for a name that the disk cannot store. The content is still stored, for other nodes.
func (f *Facts) storeOffDisk(plan Plan) Step {
	t := &f.Incoming
	plan = plan.LeftToOthers(t.Entry)
	e := plan.Entry
	switch {
	case e == nil:
		return do(DoDrop)
	case e.Kind != merkle.File || e.Size == 0 || e.Content != t.Entry.Content || f.LocalState.ContentSetAside || t.Fetched:
	case !t.Own || f.Held == Undoing || f.Node.Connected:
		return Step{Do: DoFetch, For: ForUnstorableName}
	}
	return Step{Do: DoStoreOffDisk, Plan: plan}
}

// needsSynced reports whether a plan needs the synced content, under its name or as a conflict copy, and the disk lacks
// it because it was ignored until just now.
func (f *Facts) needsSynced(plan Plan) bool {
	p, mine := &f.LocalState, f.LocalState.Synced
	if f.Incoming.Own || !mine.Live() || mine.IsDir() || p.OnDisk != 0 || f.Held != NotHeld || p.Unwanted {
		return false
	}
	stays := plan.Entry != nil && merkle.SameContent(plan.Entry, mine) && !merkle.SameContent(f.Incoming.Entry, mine)
	return stays || plan.Copy == mine && !p.CopyKnown
}

// Conflicts reports whether a plan makes a conflict copy, or joins two versions and may drop a change of metadata.
func (f *Facts) Conflicts(plan Plan) bool {
	return plan.Copy != nil || plan.Entry != nil && plan.Entry != f.Incoming.Entry && mayCombine(f.LocalState.Synced, f.Incoming.Entry)
}

// MayMerge reports whether a plan is a conflict that a node may resolve under a lock. Only then does Next need
// LocalState.Conflict, and a current Node.Locks.
func (f *Facts) MayMerge(plan Plan) bool {
	mine, theirs := f.LocalState.Synced, f.Incoming.Entry
	switch {
	case !f.Conflicts(plan) || f.Incoming.Unmerged || !f.LocalState.Merges || f.Held != NotHeld:
		return false
	case f.LocalState.OnDisk != mine.Kind || mine.IsDir() || theirs.IsDir():
		return false
	case f.LocalState.FromJoiningNode && f.policy() == KeepLatest: // it may be outdated
		return false
	case Missed(mine, theirs) || Missed(theirs, mine): // the file that the disk had after a crash stays as it is
		return false
	case mayCombine(mine, theirs): // whatever the policy and the content
		return true
	}
	return f.policy() == KeepLatest || f.policy() != KeepCopy && mergeable(&mine.Attributes, theirs) && Related(mine, theirs)
}

// resolveConflict continues follow for a conflict, which waits for the lock under which this node resolves it. If this
// node cannot merge the two versions, it asks their authors. waits is false if the conflict should be resolved now,
// without a merge.
func (f *Facts) resolveConflict(plan Plan) (s Step, waits bool) {
	c, t := &f.LocalState.Conflict, &f.Incoming
	if !f.MayMerge(plan) {
		return s, false
	}
	latest, combines := f.policy() == KeepLatest && plan.Copy != nil, mayCombine(f.LocalState.Synced, t.Entry)
	// The author of a version in a store is expected to be off, so it neither votes nor merges the same two meanwhile.
	lockless := f.LocalState.FromStore && f.Node.Locks == NoLocks
	switch {
	case f.Node.Locks != LocksGranted && !lockless: // a node that was alone until now has no locks yet
		delay := min(mergePollInterval, mergeTimeout-t.Age)
		return await(Wait{For: ForMajority, Delay: delay, Limit: mergeTimeout - t.Age}), delay > 0
	case latest && !combines:
	case c.Base != nil && (c.Base.Content == f.LocalState.Synced.Content || c.Base.Content == t.Entry.Content):
	case c.Binary && !combines: // no node has kept the content of a base
		return s, false
	case c.Base == nil && c.Authors.Due:
		return do(DoAskAuthors), true
	case c.Base == nil && (c.Authors.Wait > 0 || !latest):
		return waitUpTo(ForMerge, c.Authors.Wait), c.Authors.Wait > 0
	}
	refused := t.PauseReason == ForMajority // its last try got no lock, although locks seemed available
	return do(DoLockForMerge), !refused || t.Age < mergeTimeout
}

// put continues follow for a plan that changes the disk: with its batch, with its directory, or alone.
func (f *Facts) put(plan Plan) Step {
	p, t := &f.LocalState, &f.Incoming
	lacks := !p.Content && !t.Fetched
	joins := p.Vacant && plan.Entry.Live() && plan.Copy == nil && !t.Alone && !t.Early && !t.Own && f.Held == NotHeld
	switch {
	case t.Batch == BatchOpen && lacks:
		return Step{Do: DoFetch, For: ForBatch}
	case t.Batch == BatchOpen:
		return do(DoAwaitBatch)
	case p.ContentMovesTo != "": // so that a moved file always has one of its names
		return waitAt(p.ContentMovesTo)
	case !p.DirStaged || !t.Entry.Live():
	case !joins || t.RuleFile: // the rules apply to the files that come with them
		return do(DoBypass)
	case plan.Entry.Kind == merkle.File && !t.Inline && !t.Fetched:
		return Step{Do: DoFetch, For: ForDirectory}
	default:
		return do(DoStageWithDir)
	}
	switch {
	case !p.DirReady:
		return do(DoCreateParent)
	case p.SmallEnoughToStage && joins && plan.Entry.IsDir():
		return do(DoStageDir)
	case lacks:
		return do(DoFetch)
	}
	return do(DoPut)
}

// KeepsContent reports whether the plan changes only the version of the synced entry.
func (p Plan) KeepsContent(synced *merkle.Entry) bool {
	return synced != nil && p.Entry != nil && p.Entry.ContentHash() == synced.ContentHash()
}

// LeftToOthers returns what remains of a plan if none of it is written to this disk. Only a node that has both contents
// makes a conflict copy. So this node must not join the two versions: once one has seen the other, no node would make
// the copy.
func (p Plan) LeftToOthers(theirs *merkle.Entry) Plan {
	switch p.Copy {
	case nil:
		return p
	case theirs:
		return Plan{}
	}
	return Plan{Entry: theirs}
}
