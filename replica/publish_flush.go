package replica

import (
	"iter"
	"slices"
	"time"

	"resonate/beneath"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/peers/session"
)

// This file carries out the steps of reconcile.Next for local changes. All changes of a turn share one verdict on
// bursts, one lock request and one stamp.

// Up to fewChanges changes are examined in each turn of the loop; more are examined at intervals.
const fewChanges = 100

// While more than manyChanges wait for the first scan or for moves, flushes are restPerChange apart for each of them.
const (
	manyChanges   = 1000
	restPerChange = 10 * time.Microsecond
)

// flushRests reports whether this turn publishes nothing. A flush walks all changes, and the number of turns grows with
// the folder too. A lock that was granted must be used in its turn.
func (r *Replica) flushRests(now time.Time) bool {
	n := r.paths.count(changedHere)
	if n <= manyChanges || !r.renames.AnyMove() && !r.review.Open() || r.permits.AnyReady() {
		return false
	}
	if wait := r.nextFlush.Sub(now); wait > 0 {
		r.loop.WakeIn(wait)
		return true
	}
	r.nextFlush = now.Add(time.Duration(n) * restPerChange)
	return false
}

// flush publishes the pending changes that need not wait.
func (r *Replica) flush(now time.Time) {
	if r.paths.count(changedHere) == 0 {
		return
	}
	defer r.ageChanges()
	if r.awaitsVerdict(now) {
		return
	}
	if r.backups.Restoring() {
		r.holdUnits()
	}
	r.joinLinks()
	r.triageFound()
	r.formSets(now)
	guarded := r.changesToDo(reconcile.DoJudge, reconcile.Unjudged, now)
	verdict, counted := r.judgeBurst(guarded, now)
	if len(guarded) > 0 && !r.checkMarker() || r.awaitsVerdict(now) {
		return
	}
	if verdict == reconcile.Hold {
		r.holdBurst(r.changesToDo(reconcile.DoHold, verdict, now), now)
		counted = slices.DeleteFunc(slices.Clone(counted), func(c *change) bool { return r.at(c.path).is(onHold) })
		verdict = reconcile.Go
	}
	if verdict == reconcile.Go {
		for _, c := range guarded {
			c.judged = true
		}
		r.guard.Passed(pathsOf(counted), now)
		r.pruneDirs()
	}
	r.publishChanges(verdict, nil)
}

// awaitsVerdict reports whether all changes are deletions that still wait for the guard. Computing the steps of
// thousands in each turn would take longer than deleting them.
func (r *Replica) awaitsVerdict(now time.Time) bool {
	if r.guard.judgeAt.IsZero() {
		return false
	}
	for _, c := range r.paths.changes() {
		if c.attrs != nil || c.judged {
			return false
		}
	}
	if wait := r.guard.judgeAt.Sub(now); wait > 0 {
		r.loop.WakeIn(wait)
		return true
	}
	return r.paths.count(changedHere) > fewChanges && !r.drained(r.guard.judgeAt)
}

// changesToDo returns the changes whose next step is an action, given a verdict.
func (r *Replica) changesToDo(do reconcile.Action, verdict reconcile.Verdict, now time.Time) (found []*change) {
	for path, p := range r.paths.with(changedHere) {
		if r.awaitsReview(p.change) || r.awaitsMove(path) { // thousands may, for many turns
			continue
		}
		f := r.localFacts(path, p, now)
		if f.Node.Burst = verdict; r.decide(&f, now).Do == do {
			found = append(found, p.change)
		}
	}
	return found
}

// ageChanges marks the remaining changes as old, and limits how much file content they keep in memory.
func (r *Replica) ageChanges() {
	size := 0
	for _, c := range r.paths.changes() {
		c.old = true
		if size += len(c.data); size > session.MaxInlineCache {
			c.data = nil
		}
	}
}

// A round is one pass over the changes.
type round struct {
	r      *Replica
	now    time.Time
	lost   lostDirs
	survey *beneath.Survey

	cleared []cleared
	ticket            // of the cleared changes
	need    []*change // locks are to be asked for
	stale   []*change // the disk has changed since
	inUnits bool      // some changes wait for others of their repository or database
}

// A cleared change can be published, unless it has to follow another one.
type cleared struct {
	*change
	facts    reconcile.Facts
	unlocked bool // it is published without a lock
}

// publishChanges publishes the changes that need not wait. If only is not nil, it publishes just those that only
// selects, and these do not wait for the rest of their directories.
func (r *Replica) publishChanges(verdict reconcile.Verdict, only func(*change) bool) {
	r.joinLinks()
	r.triageFound()
	r.publishAmong(r.paths.with(changedHere), verdict, only)
}

// publishAmong is publishChanges for some paths. Their hard links must have been joined.
func (r *Replica) publishAmong(paths iter.Seq2[string, *pathState], verdict reconcile.Verdict, only func(*change) bool) {
	o := &round{r: r, now: time.Now(), lost: r.lostDirs(), survey: r.root.Survey()}
	r.permits.State(o.now)
	for path, p := range paths {
		if only != nil && !only(p.change) || p.change.fresh || r.awaitsReview(p.change) || r.awaitsMove(path) {
			continue
		}
		f := r.localFacts(path, p, o.now)
		f.Node.Burst, f.Change.Gathers = verdict, f.Change.Gathers && only == nil
		f.Change.Gathers = f.Change.Gathers || r.awaitsRename(p.change) || o.awaitsRepository(p.change) || o.awaitsRules(p.change)
		o.advance(p.change, &f)
	}
	o.survey.Close()
	o.askLocks()
	o.publish()
	r.permits.EndUses(o.uses)
	for _, c := range o.stale { // kept until now, so that the contents of a new directory waited for it
		if r.at(c.path).change == c {
			r.paths.setChange(c.path, nil)
		}
		r.rescanStale(c)
		r.loop.WakeIn(0)
	}
}

// awaitsRules reports whether a change is a new path whose rule file may be yet to come.
func (o *round) awaitsRules(c *change) bool {
	wait := o.r.unpacking.Left(c.path, o.now)
	if wait <= 0 || c.renamed || c.ofCommand {
		return false
	}
	o.r.loop.WakeIn(wait)
	return true
}

// advance takes the steps of one change, until it has to wait or is cleared.
func (o *round) advance(c *change, f *reconcile.Facts) {
	r := o.r
	s := r.decide(f, o.now)
	if s.Do == reconcile.DoVerify {
		if !r.isAsFound(c, o.lost, o.survey) {
			o.stale = append(o.stale, c)
			return
		}
		f.Change.Old = false
		s = reconcile.Next(*f)
	}
	if s.Do == reconcile.DoTakeLock {
		s = o.takeLock(c, f)
	}
	if s.Unlocked && c.fromStore {
		s = o.rebase(c, f, ticket{})
	} else if s.Unlocked || s.Do == reconcile.DoAskLock || s.For == reconcile.ForMajority {
		r.endRebase(c.path) // a version that arrives before the lock must be considered too
	}
	switch s.Do {
	case reconcile.DoAskLock:
		o.need = append(o.need, c)
	case reconcile.DoPublish:
		o.cleared = append(o.cleared, cleared{c, *f, s.Unlocked})
		r.paths.setChange(c.path, nil)
	}
}

// takeLock uses the lock of a change if this node has it, continues its rebase, and returns the next step.
func (o *round) takeLock(c *change, f *reconcile.Facts) reconcile.Step {
	r := o.r
	lock, ok := r.admit(forChange, c.path)
	if !ok {
		f.Change.Lock = reconcile.LockMissing
		return reconcile.Next(*f)
	}
	f.Change.Lock = reconcile.LockHad
	return o.rebase(c, f, lock)
}

// rebase continues the rebase of a change, if it needs one, and returns the next step.
func (o *round) rebase(c *change, f *reconcile.Facts, lock ticket) reconcile.Step {
	r := o.r
	b := r.rebaseOf(c, lock.token, o.now)
	if b == nil {
		o.ticket.add(lock)
		return reconcile.Next(*f)
	}
	s := r.advanceRebase(b, f, o.now)
	if s.Do == reconcile.DoPublish {
		o.ticket.add(lock)
	} else {
		r.keepLockFor(b, len(lock.uses) > 0, o.now)
	}
	return s
}

// askLocks requests the missing locks with one request. A set that has lost one lock while it waited for another asks
// for all of them: two nodes that each kept one and asked for the other would take turns for ever.
func (o *round) askLocks() {
	lost := make(map[*changeSet]bool)
	for _, c := range o.need {
		if c.set != nil && c.set.whole && c.set.asked && !c.asked {
			lost[c.set] = true
		}
	}
	for _, c := range o.cleared {
		if lost[c.set] && !c.unlocked {
			o.r.endRebase(c.path)
			o.need = append(o.need, c.change)
		}
	}
	for _, c := range o.need {
		c.asked = true
	}
	o.r.askLocks(o.need, o.now)
}

// publish publishes the cleared changes that wait for no other. Each set is one batch, and precedes the single changes.
func (o *round) publish() {
	list := o.cleared
	for before := -1; len(list) != before; { // a change that waits may make others wait
		before = len(list)
		list = o.r.inOrder(o.withholdDatabases(o.r.withholdParts(list)), time.Now())
	}
	o.wakeForUnits(len(list))
	var sets []*changeSet
	parts := make(map[*changeSet][]cleared)
	var locked, unlocked []*change
	for _, c := range list {
		switch {
		case c.set != nil:
			if parts[c.set] == nil {
				sets = append(sets, c.set)
			}
			parts[c.set] = append(parts[c.set], c)
		case c.unlocked:
			unlocked = append(unlocked, c.change)
		default:
			locked = append(locked, c.change)
		}
	}
	for _, s := range sets {
		o.publishSet(parts[s])
	}
	o.r.publishAll(unlocked, merkle.Token{})
	o.r.publishAll(locked, o.token)
}

// publishSet publishes the changes of one set. They have a token only if all have their locks.
func (o *round) publishSet(parts []cleared) {
	changes, token := make([]*change, len(parts)), o.token
	for i, c := range parts {
		if changes[i] = c.change; c.unlocked {
			token = merkle.Token{}
		}
	}
	o.r.publishAll(o.r.enterEditedMoves(changes, token), token)
}
