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

// This file drives the incoming versions. In each turn it visits the paths that are marked runnable. For the first
// version in a path's queue, it asks the planner for the next step and carries that out, until the version is finished
// or has to wait. Whatever ends a wait must resume the path, or the version is not looked at again. backlog.go
// describes the whole.

// resumeRetries resumes the paths whose retry time has come. Thousands of paths may wait for many turns, so it visits
// them only when the earliest time, nextRetry, is reached.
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

// advanceAll advances every incoming version as far as it can go in this turn, and applies the complete batches.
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

// advanceRunnable advances the incoming versions of the paths that are marked as able to continue, until none is left.
// Parents come before their children, except that deletions come last and in the reverse order. The symbolic links of a
// batch follow its other entries, which may be their targets.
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

// advanceFirst takes the first version in the queue of path through as many steps as possible. It returns true if
// another version is now first, or the queue is empty, and false if the path has to wait. It is also called for a path
// with a held change and an empty queue.
//
// An ordinary edit passes here more than once. First its step is DoFetch, and prepare starts the download. When the
// content has arrived, the path is resumed, and the step is DoPut. The first DoPut usually only starts the flush
// (apply_durable.go), and a second one swaps the file in.
func (rc *receiver) advanceFirst(path string, now time.Time) bool {
	in := rc.at(path).first()
	if in != nil {
		// If the version still has to wait for another path, the next step finds that again.
		in.obstacle.path = ""
		// If the local file is still to be checked after a power loss, it is read first. The version must not replace
		// bytes that no scan has seen.
		rc.scanner.readAheadOfBacklog(path)
	}
	f := rc.backlog.facts(path, rc.at(path), now)
	for {
		s, o := rc.planner.step(in, &f, now)
		// Only a few steps can handle a directory together with its bundle. Before any other step, the bundle is
		// opened: its files are queued one by one.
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
			// A stored copy of the version must go too, or queueWaiting would queue it again.
			if s.Do == reconcile.DoDrop && !f.Incoming.Overtaken && rc.waiting.Has(path, in.theirs) {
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
			// The file is hashed again: the first read bypassed the page cache, from which peers are served.
			rc.forceRehash(path)
			rc.markForScan(path)
			return false
		// The step concerns a local change, which the scanner or the publisher handles.
		case in == nil || f.Change.Found || s.Do == reconcile.DoRead:
			return false
		case s.Do == reconcile.DoWait:
			rc.pauseVersion(in, s, now)
			return false
		}
		// During bulk work, a plain change on its first try joins a group, which is applied with one flush to disk
		// (receive_group.go). All other versions, such as a user's recent edit or a conflict, go on alone below.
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
		// After DoFetch, prepare has only started the download, and carryOut has done nothing. Then in.inProgress()
		// alone keeps the version from being finished here, and collectFetched resumes it later. The version also stays
		// queued after an error, and while it waits for its batch or for a merge under the lock.
		if err != nil || in.inProgress() || in.packed() || s.Do == reconcile.DoLockForMerge {
			return false
		}
		rc.endIncoming(in)
		return true
	}
}

// pauseVersion arranges for a version to be resumed when the wait that the step s describes is over.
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

// prepare carries out s if it only prepares a later step, as a download does. If again is true, it has updated the
// facts f, and the caller must ask for the next step. Otherwise s is either no preparation, and is left to carryOut, or
// it is DoFetch, for which carryOut has no action.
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

// getContent gets the content of a version whose step is DoFetch. It usually starts a download. But if the version is a
// hard link to a file that is already here, the content is ready at once. again is true if the caller must ask for the
// next step now.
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
	// A local change would make the download useless, so the path is checked first. That is skipped if an existing file
	// is replaced in bulk with others (receive_group.go): their paths are checked when they are put in place, and the
	// download of a small file costs little.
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

// carryOut carries out a step that finishes a version, or that hands it to a batch, a staged directory or a merge.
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
		// The path may only seem ignored. Skipping it would acknowledge it, and the peer would count it as delivered.
		if rc.rules.Unread(in.path) {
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

// deleteForgotten deletes a synced file that no peer has any more, either because the peers have deleted it and dropped
// the tombstone, or because its content is lost. The deletion is published as a change of this node.
//
// A version that this node has made and never delivered only seems to be deleted by the peers. It is published again
// instead, with a new stamp, which the other members have not seen.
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

// republishLocal rejects an incoming version, by publishing the file on this disk as its successor. That is done for a
// save whose content a crash has lost, a file that a crash has left empty or all zeros, and a version whose content no
// member has.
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

// awaitObstacle makes a version wait until o, which keeps it from being applied, is gone. If this node can remove the
// obstacle, as by reading a directory or downloading a file, it starts that work.
func (rc *receiver) awaitObstacle(in *incoming, o obstacle, now time.Time) {
	if inUse, ok := errors.AsType[inuse.Reason](o.cause); ok {
		rc.applier.waitWhileInUse(in, inUse, now)
		return
	}
	switch o.why {
	case reconcile.ForScan:
		// This node may adopt the version for a file of its own, so that directory is read next if it is listed.
		rc.planner.leader(in).NoteLed(now)
		if h := rc.at(o.path).hashing; h != nil && h.dir != nil {
			rc.scanner.readForAdoption(h.dir)
		}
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
