package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/disk/inuse"
	"resonate/replica/internal/core/state/lineage"
)

// This file carries out the steps of reconcile.Next for incoming versions.

// resumeRetries resumes the paths whose time has come. Thousands may wait for many turns.
func (r *Replica) resumeRetries(now time.Time) {
	if wait := r.nextRetry.Sub(now); wait > 0 && r.paths.count(retrying) > 0 {
		r.loop.WakeIn(wait)
		return
	}
	var next time.Time
	for path, p := range r.paths.with(retrying) {
		switch at := p.retryAt; {
		case !at.After(now):
			r.paths.setRetryAt(path, time.Time{})
			r.resume(path)
		case next.IsZero() || at.Before(next):
			next = at
		}
	}
	if r.nextRetry = next; !next.IsZero() {
		r.loop.WakeIn(next.Sub(now))
	}
}

// advanceAll works on all versions that can go on.
func (r *Replica) advanceAll(now time.Time) {
	r.resumeRetries(now)
	r.queueWaiting()
	r.advanceRunnable(now)
	for r.applyWholeBatch(now) {
		r.advanceRunnable(now)
	}
	r.closeForming()
	r.waits.Tend(now)
	r.storeWaiting(now)
	r.tendEditors(now)
	if r.paths.count(inbound) == 0 {
		r.received.Idle()
	}
}

// advanceRunnable works on the runnable paths until none is left: parents first, but for deletions children first.
func (r *Replica) advanceRunnable(now time.Time) {
	for r.paths.count(runnable) > 0 {
		paths := r.paths.sorted(runnable)
		r.paths.unmarkAll(runnable)
		var deleted []string
		for _, path := range paths {
			if in := r.at(path).first(); in != nil && !in.theirs.Live() {
				deleted = append(deleted, path)
			} else {
				r.advance(path, now)
			}
		}
		for _, path := range slices.Backward(deleted) {
			r.advance(path, now)
		}
	}
}

// advance works on the versions in the queue of a path, until one of them has to wait.
func (r *Replica) advance(path string, now time.Time) {
	r.expected.Touch(path)
	for r.at(path).is(inbound|onHold) && r.advanceFirst(path, now) {
	}
}

// advanceFirst works on the first version in the queue of a path. It returns true if another one is the first by now.
func (r *Replica) advanceFirst(path string, now time.Time) bool {
	in := r.at(path).first()
	if in != nil {
		in.obstacle.path = ""      // if it still has to wait, a step finds that again
		r.readAheadOfBacklog(path) // the version must not replace bytes that nobody has seen
	}
	f := r.facts(path, r.at(path), now)
	for {
		s, o := r.step(in, &f, now)
		if o.why != reconcile.ForScan && in != nil && in.bundle != nil && !in.underWay() && !r.keepsBundle(in, s) {
			if s.Do == reconcile.DoAgree && r.groupFurther(in) {
				return false
			}
			r.openBundle(in)
		}
		switch {
		case o.exists():
			r.awaitObstacle(in, o, now)
			return false
		case s.Do == reconcile.DoAskAgain:
			r.sessions.AskAgain(path)
			r.expected.GivenUp(path)
			fallthrough
		case s.Do == reconcile.DoDrop:
			if s.Do == reconcile.DoDrop && !f.Told.Overtaken && r.waiting.Has(path, in.theirs) { // else it is queued again
				r.waiting.Drop(path)
			}
			r.endIncoming(in)
			return true
		case s.Do == reconcile.DoRestore:
			r.fetchFirst(path, nil)
			return true
		case s.Do == reconcile.DoDefer:
			r.paths.setIncoming(path, append(slices.Clone(r.at(path).incoming[1:]), in))
			return true
		case s.Do == reconcile.DoRelease:
			r.problem(path, "", "")
			r.lineage.Report(path, lineage.LostContent)
			r.release(path).unseen = true
			r.doubtContent(path) // it was read from the disk, and peers are served from the cache
			r.markForScan(path)
			return false
		case in == nil || f.Change.Found || s.Do == reconcile.DoRead: // the step is about what was changed here
			return false
		case s.Do == reconcile.DoWait:
			r.pauseVersion(in, s, now)
			return false
		}
		if r.joinsGroup(in, s, &f) {
			return false
		}
		again, err := r.prepare(in, s, &f)
		if err == nil && again {
			continue
		}
		if err == nil {
			err = r.carryOut(in, s)
		}
		if err != nil {
			r.blocked(in, err, now)
		}
		if err != nil || in.underWay() || in.packed() || s.Do == reconcile.DoMeet {
			return false
		}
		r.endIncoming(in)
		return true
	}
}

// pauseVersion schedules the retry of a version that has to wait.
func (r *Replica) pauseVersion(in *incoming, s reconcile.Step, now time.Time) {
	switch {
	case s.For == reconcile.ForPath:
		r.undoLocalDatabase(in.path)
		r.blocked(in, waitError{s.Path}, now)
	case s.For == reconcile.ForUnit:
		in.order.Park()
	case s.Delay > 0:
		r.retryAt(in.path, now.Add(s.Delay), now)
	}
}

// prepare takes a step that only prepares another. Then it notes the outcome in f, and returns true.
func (r *Replica) prepare(in *incoming, s reconcile.Step, f *reconcile.Facts) (again bool, err error) {
	switch s.Do {
	case reconcile.DoUnlink:
		r.discardContent(in)
		f.Place.StaleLink, f.Told.Fetched = false, false
	case reconcile.DoBypass:
		r.bypassStaged(in)
		f.Place.InBuild = false
	case reconcile.DoMakeWay:
		err = r.makeWay(in.path, in.theirs, in.came)
		f.Place.DirReady = true
	case reconcile.DoInquire:
		r.askAuthors(in, f)
	case reconcile.DoFetch:
		return r.getContent(in, s, f)
	default:
		return false, nil
	}
	return true, err
}

// getContent is prepare for DoFetch. The content may be had at once, as another name of a file that is here.
func (r *Replica) getContent(in *incoming, s reconcile.Step, f *reconcile.Facts) (again bool, err error) {
	switch s.For {
	case reconcile.ForShelf:
		return false, r.fetch(in)
	case reconcile.ForBatch:
		return false, r.fetchForBatch(in, s.Plan)
	case reconcile.ForDirectory:
		if f.Place.InBuild, err = r.fetchForStaged(in); !f.Place.InBuild {
			return true, nil
		}
		return false, err
	}
	// A group checks its paths when it is committed, and the difference from a small file costs little.
	if checkedLater := f.Place.Left == merkle.File && r.suitsGroup(in, s.Plan, f); !checkedLater {
		if err := r.asRecorded(in.path, in.theirs); err != nil {
			return false, err
		}
	}
	if f.Told.Fetched, err = r.linkFor(in, s.Plan); f.Told.Fetched || err != nil {
		return true, err
	}
	return false, r.fetch(in)
}

// carryOut takes a step that finishes a version, or hands it on.
func (r *Replica) carryOut(in *incoming, s reconcile.Step) error {
	if err := r.beforeGitChange(in, s); err != nil {
		return err
	}
	if s.Do == reconcile.DoPut && r.isFromStore(in) {
		r.bases.NoteBase(in.path, reconcile.EqualBase(r.tree.Get(in.path), in.theirs))
	}
	switch s.Do {
	case reconcile.DoRefuse:
		return fmt.Errorf("%s: a newer version of resonate created it", in.theirs.Kind)
	case reconcile.DoDelete:
		return r.deleteForgotten(in)
	case reconcile.DoAgree:
		r.applyInTree(in, s.Plan.Entry)
	case reconcile.DoSkip:
		if r.rules.Unread(in.path) { // the peer must not take it for delivered
			return errRulesUnread
		}
		r.applyIgnored(in, s.Plan)
	case reconcile.DoShelve:
		return r.storeOffDisk(in, s.Plan.Entry)
	case reconcile.DoMeet:
		r.beginLockedMerge(in)
	case reconcile.DoPack:
		in.pack()
	case reconcile.DoGather:
		r.gatherInStaged(in, s.Plan)
	case reconcile.DoBuild:
		r.beginStaged(in, s.Plan)
	case reconcile.DoPut:
		return r.applyQueued(in, s.Plan)
	case reconcile.DoKeep:
		return r.republishLocal(in)
	}
	return nil
}

// deleteForgotten deletes, in this node's name, what no peer has any more: the tombstone was dropped everywhere else,
// or the content is lost. A version that no peer ever had only seems forgotten: it gets a stamp above the horizon.
func (r *Replica) deleteForgotten(in *incoming) error {
	op, err := r.begin(merkle.Token{})
	if err != nil {
		return err
	}
	if !in.own && r.lineage.Unsent(in.theirs) {
		op.commit(newVersion{path: in.path, entry: op.after(in.theirs, reconcile.Keep(in.theirs, in.theirs, op.by))})
		return nil
	}
	if in.own {
		r.lineage.Report(in.path, lineage.LostContent)
	}
	in.own = false // the deletion is a new version
	// A scan that finds the file missing publishes the same, so this needs no flush.
	return r.applyOwn(in, reconcile.Plan{Entry: op.deletion(in.theirs)}, op, noFlush)
}

// republishLocal replaces a lost save, debris or a version without content by a new version of what is on this disk.
func (r *Replica) republishLocal(in *incoming) error {
	if in.own && in.givenUp {
		return r.replaceSynced(in)
	}
	if err := r.asRecorded(in.path, in.theirs); err != nil {
		return err
	}
	op, err := r.begin(merkle.Token{})
	if err != nil {
		return err
	}
	mine := r.tree.Get(in.path)
	if r.lineage.LostSave(in.path, mine, in.theirs) {
		r.lineage.Report(in.path, lineage.LostSave)
	} else if r.hasNoSource(in) {
		r.lineage.Report(in.path, lineage.NoSource)
	}
	op.commit(newVersion{path: in.path, entry: op.after(mine, reconcile.Keep(mine, in.theirs, op.by))})
	return nil
}

// awaitObstacle makes a version wait for an obstacle that step has found, and starts what removes it.
func (r *Replica) awaitObstacle(in *incoming, o obstacle, now time.Time) {
	if inUse, ok := errors.AsType[inuse.Reason](o.cause); ok {
		r.waitWhileInUse(in, inUse, now)
		return
	}
	switch o.why {
	case reconcile.ForScan:
		r.readOwnFiles(in, o.path, now)
	case reconcile.ForContent:
		r.addDemand(o.path).guessed = false
	case reconcile.ForUpload:
		if o.stuck {
			r.problem(in.path, o.cause.Error(), lastCopyRemedy)
		}
	}
	in.obstacle.stuck = in.obstacle.stuck || o.stuck
	if o.until.IsZero() {
		r.awaitPath(in, o.path, now)
	} else {
		r.retryAt(in.path, o.until, now)
	}
}

// readOwnFiles has that directory read, if it is listed.
func (r *Replica) readOwnFiles(in *incoming, dir string, now time.Time) {
	r.leader(in).NoteLed(now)
	if h := r.at(dir).hashing; h != nil && h.dir != nil {
		r.readForAdoption(h.dir)
	}
}
