package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"resonate/internal/engine/disk/inuse"
	"resonate/internal/engine/state/lostversions"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file carries out the steps of reconcile.Next for incoming versions.

// resumeRetries resumes the paths whose time has come. Thousands may wait for many turns.
func (rc *receiver) resumeRetries(now time.Time) {
	if wait := rc.nextRetry.Sub(now); wait > 0 && rc.paths.count(retrying) > 0 {
		rc.loop.WakeIn(wait)
		return
	}
	var next time.Time
	for path, p := range rc.paths.with(retrying) {
		switch at := p.retryAt; {
		case !at.After(now):
			rc.paths.setRetryAt(path, time.Time{})
			rc.resume(path)
		case next.IsZero() || at.Before(next):
			next = at
		}
	}
	if rc.nextRetry = next; !next.IsZero() {
		rc.loop.WakeIn(next.Sub(now))
	}
}

// advanceAll works on all versions that can go on.
func (rc *receiver) advanceAll(now time.Time) {
	rc.resumeRetries(now)
	rc.queueWaiting()
	rc.advanceRunnable(now)
	for rc.applyWholeBatch(now) {
		rc.advanceRunnable(now)
	}
	rc.closeForming()
	rc.waits.Expire(now)
	rc.storeWaiting(now)
	rc.applier.reportRestoredNames(now)
	if rc.paths.count(inbound) == 0 {
		rc.received.Idle()
	}
}

// advanceRunnable works on the runnable paths until none is left: parents first, but for deletions children first. The
// links of a batch follow its other entries, which may be their targets.
func (rc *receiver) advanceRunnable(now time.Time) {
	for rc.paths.count(runnable) > 0 {
		paths := rc.paths.sorted(runnable)
		rc.paths.unmarkAll(runnable)
		var links, deleted []string
		for _, path := range paths {
			switch in := rc.at(path).first(); {
			case in != nil && !in.theirs.Live():
				deleted = append(deleted, path)
			case in != nil && in.alone && in.theirs.Kind == merkle.Symlink:
				links = append(links, path)
			default:
				rc.advance(path, now)
			}
		}
		for _, path := range links {
			rc.advance(path, now)
		}
		for _, path := range slices.Backward(deleted) {
			rc.advance(path, now)
		}
	}
}

// advance works on the versions in the queue of a path, until one of them has to wait.
func (rc *receiver) advance(path string, now time.Time) {
	rc.closeToOpen.Touch(path)
	for rc.at(path).is(inbound|onHold) && rc.advanceFirst(path, now) {
	}
}

// advanceFirst works on the first version in the queue of a path. It returns true if another one is the first by now.
func (rc *receiver) advanceFirst(path string, now time.Time) bool {
	in := rc.at(path).first()
	if in != nil {
		in.obstacle.path = ""               // if it still has to wait, a step finds that again
		rc.scanner.readAheadOfBacklog(path) // the version must not replace bytes that nobody has seen
	}
	f := rc.backlog.facts(path, rc.at(path), now)
	for {
		s, o := rc.planner.step(in, &f, now)
		if o.why != reconcile.ForScan && in != nil && in.bundle != nil && !in.inProgress() && !rc.keepsBundle(in, s) {
			if s.Do == reconcile.DoUpdateTree && rc.groupFurther(in) {
				return false
			}
			rc.backlog.openBundle(in)
		}
		switch {
		case o.exists():
			rc.awaitObstacle(in, o, now)
			return false
		case s.Do == reconcile.DoAskAgain:
			rc.sessions.AskAgain(path)
			rc.closeToOpen.GivenUp(path)
			fallthrough
		case s.Do == reconcile.DoDrop:
			if s.Do == reconcile.DoDrop && !f.Incoming.Overtaken && rc.waiting.Has(path, in.theirs) { // else it is queued again
				rc.waiting.Drop(path)
			}
			rc.endIncoming(in)
			return true
		case s.Do == reconcile.DoRestore:
			rc.backlog.fetchFirst(path, nil)
			return true
		case s.Do == reconcile.DoDefer:
			rc.paths.setIncoming(path, append(slices.Clone(rc.at(path).incoming[1:]), in))
			return true
		case s.Do == reconcile.DoRelease:
			rc.problem(path, "", "")
			rc.lostVersions.Report(path, lostversions.LostContent)
			rc.approvals.release(path).unseen = true
			rc.forceRehash(path) // it was read from the disk, and peers are served from the cache
			rc.markForScan(path)
			return false
		case in == nil || f.Change.Found || s.Do == reconcile.DoRead: // the step is about what was changed here
			return false
		case s.Do == reconcile.DoWait:
			rc.pauseVersion(in, s, now)
			return false
		}
		if rc.joinsGroup(in, s, &f) {
			return false
		}
		again, err := rc.prepare(in, s, &f)
		if err == nil && again {
			continue
		}
		if err == nil {
			err = rc.carryOut(in, s)
		}
		if err != nil {
			rc.applier.blocked(in, err, now)
		}
		if err != nil || in.inProgress() || in.packed() || s.Do == reconcile.DoLockForMerge {
			return false
		}
		rc.endIncoming(in)
		return true
	}
}

// pauseVersion schedules the retry of a version that has to wait.
func (rc *receiver) pauseVersion(in *incoming, s reconcile.Step, now time.Time) {
	switch {
	case s.For == reconcile.ForPath:
		rc.approvals.undoLocalDatabase(in.path)
		rc.backlog.awaitPath(in, s.Path, now)
	case s.For == reconcile.ForUnit:
		in.order.Park()
	case s.Delay > 0:
		rc.retryAt(in.path, now.Add(s.Delay), now)
	}
}

// prepare takes a step that only prepares another. Then it notes the outcome in f, and returns true.
func (rc *receiver) prepare(in *incoming, s reconcile.Step, f *reconcile.Facts) (again bool, err error) {
	switch s.Do {
	case reconcile.DoUnlink:
		rc.backlog.discardContent(in)
		f.LocalState.StaleLink, f.Incoming.Fetched = false, false
	case reconcile.DoBypass:
		rc.bypassStaged(in)
		f.LocalState.DirStaged = false
	case reconcile.DoCreateParent:
		err = rc.applier.prepareParents(in.path, in.theirs, in.receivedAt)
		f.LocalState.DirReady = true
	case reconcile.DoAskAuthors:
		rc.askAuthors(in, f)
	case reconcile.DoFetch:
		return rc.getContent(in, s, f)
	default:
		return false, nil
	}
	return true, err
}

// getContent is prepare for DoFetch. The content may be had at once, as another name of a file that is here.
func (rc *receiver) getContent(in *incoming, s reconcile.Step, f *reconcile.Facts) (again bool, err error) {
	switch s.For {
	case reconcile.ForUnstorableName:
		return false, rc.applier.fetch(in)
	case reconcile.ForBatch:
		return false, rc.fetchForBatch(in, s.Plan)
	case reconcile.ForDirectory:
		if f.LocalState.DirStaged, err = rc.fetchForStaged(in); !f.LocalState.DirStaged {
			return true, nil
		}
		return false, err
	}
	// A group checks its paths when it is committed, and the difference from a small file costs little.
	if checkedLater := f.LocalState.LastWritten == merkle.File && rc.suitsGroup(in, s.Plan, f); !checkedLater {
		if err := rc.applier.verifyUnchanged(in.path, in.theirs); err != nil {
			return false, err
		}
	}
	if f.Incoming.Fetched, err = rc.applier.linkFor(in, s.Plan); f.Incoming.Fetched || err != nil {
		return true, err
	}
	return false, rc.applier.fetch(in)
}

// carryOut takes a step that finishes a version, or hands it on.
func (rc *receiver) carryOut(in *incoming, s reconcile.Step) error {
	if err := rc.applier.setAsideJoinFiles(in, s); err != nil {
		return err
	}
	if err := rc.applier.beforeGitChange(in, s); err != nil {
		return err
	}
	if s.Do == reconcile.DoPut && rc.planner.isFromStore(in) {
		rc.bases.NoteBase(in.path, reconcile.EqualBase(rc.tree.Get(in.path), in.theirs))
	}
	switch s.Do {
	case reconcile.DoRefuse:
		return fmt.Errorf("%s: a newer version of resonate created it", in.theirs.Kind)
	case reconcile.DoDelete:
		return rc.deleteForgotten(in)
	case reconcile.DoUpdateTree:
		rc.applier.applyInTree(in, s.Plan.Entry)
	case reconcile.DoSkip:
		if rc.rules.Unread(in.path) { // the peer must not take it for delivered
			return errRulesUnread
		}
		if in.withheld && !rc.applier.ignoresIncoming(in) {
			rc.applier.applyWithheld(in, s.Plan)
		} else {
			rc.applier.applyIgnored(in, s.Plan)
		}
	case reconcile.DoStoreOffDisk:
		return rc.applier.storeOffDisk(in, s.Plan.Entry)
	case reconcile.DoLockForMerge:
		rc.publisher.beginLockedMerge(in)
	case reconcile.DoAwaitBatch:
		in.pack()
	case reconcile.DoStageWithDir:
		rc.gatherInStaged(in, s.Plan)
	case reconcile.DoStageDir:
		rc.beginStaged(in, s.Plan)
	case reconcile.DoPut:
		return rc.applier.applyQueued(in, s.Plan)
	case reconcile.DoRepublish:
		return rc.republishLocal(in)
	}
	return nil
}

// deleteForgotten deletes, in this node's name, what no peer has any more: the tombstone was dropped everywhere else,
// or the content is lost. A version that no peer ever had only seems forgotten: it gets a stamp above the horizon.
func (rc *receiver) deleteForgotten(in *incoming) error {
	op, err := rc.begin(merkle.Token{})
	if err != nil {
		return err
	}
	if !in.own && rc.lostVersions.Unsent(in.theirs) {
		op.commit(newVersion{path: in.path, entry: op.after(in.theirs, reconcile.Keep(in.theirs, in.theirs, op.by))})
		return nil
	}
	if in.own {
		rc.lostVersions.Report(in.path, lostversions.LostContent)
	}
	in.own = false // the deletion is a new version
	// A scan that finds the file missing publishes the same, so this needs no flush.
	return rc.applier.applyOwn(in, reconcile.Plan{Entry: op.deletion(in.theirs)}, op, noFlush)
}

// republishLocal replaces a lost save, crash remnants or a version without content by a new version of what is on this
// disk.
func (rc *receiver) republishLocal(in *incoming) error {
	if in.own && in.givenUp {
		return rc.backlog.replaceSynced(in)
	}
	if err := rc.applier.verifyUnchanged(in.path, in.theirs); err != nil {
		return err
	}
	op, err := rc.begin(merkle.Token{})
	if err != nil {
		return err
	}
	mine := rc.tree.Get(in.path)
	if rc.lostVersions.LostSave(in.path, mine, in.theirs) {
		rc.lostVersions.Report(in.path, lostversions.LostSave)
	} else if rc.backlog.hasNoSource(in) {
		rc.lostVersions.Report(in.path, lostversions.NoSource)
	}
	op.commit(newVersion{path: in.path, entry: op.after(mine, reconcile.Keep(mine, in.theirs, op.by))})
	return nil
}

// awaitObstacle makes a version wait for an obstacle that step has found, and starts what removes it.
func (rc *receiver) awaitObstacle(in *incoming, o obstacle, now time.Time) {
	if inUse, ok := errors.AsType[inuse.Reason](o.cause); ok {
		rc.applier.waitWhileInUse(in, inUse, now)
		return
	}
	switch o.why {
	case reconcile.ForScan:
		rc.readOwnFiles(in, o.path, now)
	case reconcile.ForContent:
		rc.mountView.addDemand(o.path).guessed = false
	case reconcile.ForUpload:
		if o.stuck {
			rc.problem(in.path, o.cause.Error(), lastCopyRemedy)
		}
	}
	in.obstacle.stuck = in.obstacle.stuck || o.stuck
	if o.until.IsZero() {
		rc.backlog.awaitPath(in, o.path, now)
	} else {
		rc.retryAt(in.path, o.until, now)
	}
}

// readOwnFiles has that directory read, if it is listed.
func (rc *receiver) readOwnFiles(in *incoming, dir string, now time.Time) {
	rc.planner.leader(in).NoteLed(now)
	if h := rc.at(dir).hashing; h != nil && h.dir != nil {
		rc.scanner.readForAdoption(h.dir)
	}
}
