package replica

import (
	"context"
	"slices"
	"time"

	"resonate/internal/engine/safety/hold"
	"resonate/internal/engine/safety/triage"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file detects a burst: so many deletions and rewrites in a short time that they may be an accident.
// reconcile.Guard does the counting, and answers Go, Postpone or Hold. This file gives it the numbers, leaves out
// harmless changes such as renames and git checkouts, and holds the burst. approvals.go explains holds.
//
// A burst is only recognized once it is large, so its first changes may be published already: see approvals_sent.go.

// A burstGuard detects a burst: so many deletions and rewrites in a short time that they may be an accident. It adds to
// reconcile.Guard the state that is kept between turns.
type burstGuard struct {
	reconcile.Guard
	// lastFound is when the last deletion or rewrite was found.
	lastFound time.Time
	// checkBurstAt is when to ask the guard again about postponed changes, or zero if no time is set.
	checkBurstAt time.Time
	// draining is true while a worker waits for the watcher to deliver its pending events.
	draining bool
	// drainedUpTo is the time up to which the loop has received all events.
	drainedUpTo time.Time

	// waits is true if the last check has postponed the changes, to see whether more follow.
	waits bool
	// began is when the current deletions and rewrites were first checked for a burst.
	began time.Time
	// stampBefore is the last stamp that this node had issued when the current changes were first checked.
	stampBefore merkle.Stamp
}

// checkBurst decides whether the unpublished deletions and rewrites in guarded are published, postponed or held.
// counted has the changes that the decision rests on. If they are held, they are the burst of suspiciously many
// changes. If they are published, they count towards a later burst.
func (av *approvals) checkBurst(guarded []*change, now time.Time) (_ reconcile.Verdict, counted []*change) {
	if !av.guard.waits {
		av.guard.began, av.guard.stampBefore = now, av.catalog.Stamps.Last()
	}
	counted = guarded
	waiting := av.countForGuard(counted, now)
	verdict, retryIn := av.guard.Judge(waiting, now)
	// A file that looks deleted may have been renamed, with the event for its new name still to come. A hold would
	// remain after that event, so the verdict waits for it.
	mayBeMoved := func(c *change) bool { return c.attrs == nil && av.scanner.awaitsEvents(c.path) }
	if verdict == reconcile.Hold && slices.ContainsFunc(guarded, mayBeMoved) {
		av.guard.waits, av.guard.checkBurstAt = true, time.Time{}
		return reconcile.Postpone, guarded // the loop takes a turn when explainOrigins has the events
	}
	if verdict == reconcile.Hold { // count again, without renames and git's routine work
		var busy bool
		counted, busy = av.notRoutine(av.notMoved(guarded))
		waiting = av.countForGuard(counted, now)
		verdict, retryIn = av.guard.Judge(waiting, now)
		// Wait for git to finish, but not for ever: its lock file may be stale.
		if verdict == reconcile.Hold && busy && av.guard.IsRecentHold(av.guard.lastFound, now) {
			verdict, retryIn = reconcile.Postpone, gitPollInterval
		}
	}
	if av.guard.checkBurstAt = (time.Time{}); verdict == reconcile.Postpone {
		av.guard.checkBurstAt = now.Add(retryIn)
	}
	// The guard takes a pause between deletions for their end. But the pause may only mean that the watcher lags behind
	// a running rm -rf, so its pending events are collected first.
	mayGrow := av.guard.Burst != reconcile.Burst{} && waiting.Deletions > waiting.Recreated
	if verdict == reconcile.Go && mayGrow && !av.drained(av.guard.lastFound) {
		verdict, retryIn = reconcile.Postpone, maxDrain
	}
	av.guard.waits = verdict == reconcile.Postpone
	if av.guard.waits {
		av.loop.WakeIn(retryIn)
	} else if verdict == reconcile.Go {
		counted = av.countingForLater(counted, waiting)
	}
	return verdict, counted
}

// gitPollInterval is how often a burst is judged again while git is in the middle of a checkout.
const gitPollInterval = 200 * time.Millisecond

func inRepository(c *change) bool {
	u, _ := appfiles.InRepository(c.path)
	return u.Kind == appfiles.Git
}

// notRoutine returns guarded without the changes that are git's routine work, such as a checkout. It marks those as
// checked, and has the guard stop counting the ones that were published already. busy reports that git has not
// finished.
func (av *approvals) notRoutine(guarded []*change) (rest []*change, busy bool) {
	routine, busy := av.git.Indexes.Routine(av.tree, append(pathsOf(guarded), av.guard.Recent()...))
	av.guard.Discount(routine)
	av.logIfUnsaved(av.sent.List.Discount(routine))
	for _, c := range guarded {
		if c.burstChecked = routine[c.path] && !av.catalog.MayMeanFreeing(c.path); !c.burstChecked {
			rest = append(rest, c)
		}
	}
	return rest, busy
}

// countForGuard counts the unpublished deletions and rewrites in guarded, and the held changes that belong with them,
// so that reconcile.Guard.Judge can decide whether they are too many.
func (av *approvals) countForGuard(guarded []*change, now time.Time) reconcile.Waiting {
	if len(guarded) == 0 {
		return reconcile.Waiting{} // not worth counting the folder's files
	}
	w := reconcile.Waiting{Last: av.guard.lastFound, Total: triage.FilesHere(av.tree, av.rules.Selection())}
	early, changedAgain := false, false
	for _, c := range guarded {
		early, changedAgain = early || c.early, changedAgain || av.at(c.path).is(reverted)
		if c.attrs == nil {
			w.Deletions++
			if av.catalog.MayMeanFreeing(c.path) {
				w.Unselected++
			}
			if av.guard.IsRecreated(c.path) {
				w.Recreated++
			}
		} else {
			w.Rewrites++
		}
		if av.guard.Counted(c.path, now) {
			w.Again++
		}
	}
	if early { // the new files that the first scan has sent may be encrypted copies
		w.Total = min(w.Total, av.review.Files)
	}
	for _, h := range av.paths.holds() {
		switch {
		case !h.file || !h.Is(hold.Burst):
		case h.Reverting && !changedAgain: // it counts if a restored file has changed again
		case h.Reverting, av.guard.IsRecentHold(h.Began(), now):
			w.Held++
		case early:
			w.HeldEarlier++
		}
	}
	return w
}

// holdBurst holds the changes of a burst for approval, and tells the user.
func (av *approvals) holdBurst(burst []*change, now time.Time) {
	why := hold.New(index.HeldBurst, now)
	if slices.ContainsFunc(burst, func(c *change) bool { return c.attrs == nil && av.catalog.MayMeanFreeing(c.path) }) {
		why.Reason = index.HeldUnselected
	}
	files, began := 0, av.guard.began
	for _, c := range burst {
		if c.early { // the previous run may have published the start of this burst
			began = av.started
		}
		if av.holdChange(c, why).file {
			files++
		}
	}
	av.holdUnits()
	av.noteBurst()
	av.logIfUnsaved(av.sent.List.Held(began, now))
	av.reportHeld(why, files)
}

func pathsOf(changes []*change) []string {
	paths := make([]string, len(changes))
	for i, c := range changes {
		paths[i] = c.path
	}
	return paths
}

// maxDrain is the longest that deletions wait for the watcher to deliver its pending events.
const maxDrain = 100 * time.Millisecond

// drained reports whether the loop has received all events up to a time. If not, it starts a worker that flushes the
// watcher and then wakes the loop.
func (av *approvals) drained(upTo time.Time) bool {
	if av.guard.drainedUpTo.After(upTo) {
		return true
	}
	if av.guard.draining {
		return false
	}
	av.guard.draining = true
	begun := time.Now()
	left, _ := av.renames.LastUnexplained()
	av.loop.Go(func() {
		ctx, cancel := context.WithTimeout(av.ctx, maxDrain)
		defer cancel()
		err := av.watcher.SyncDirs(ctx, func(string) bool { return true })
		if err != nil {
			av.log.Debug("evaluating deletions before all events have arrived", "cause", err)
		}
		av.loop.Post(func() {
			av.guard.draining, av.guard.drainedUpTo = false, begun
			if err == nil { // so the deletions that the guard passes together are also published together
				av.renames.ExplainUpTo(left)
			}
		})
	})
	return false
}

// notMoved returns guarded without the deletions of files that still exist under another name. The other name may be
// synced, changed, or still being read.
func (av *approvals) notMoved(guarded []*change) (out []*change) {
	moves, early := triage.NewMoves(), slices.ContainsFunc(guarded, func(c *change) bool { return c.early })
	for path, rec := range av.catalog.AllRecords() {
		if e := av.tree.Get(path); e.Live() && e.Kind != merkle.Dir && rec.Kind != 0 && !av.paths.foundGone(path) {
			sinceStart, _ := av.catalog.Stamps.Issued(e.Version.Stamp)
			moves.Add(rec.Disk(), e.Content, sinceStart && (early || e.Version.Stamp > av.guard.stampBefore))
		}
	}
	for path, c := range av.paths.changes() {
		if c.attrs != nil {
			moves.Add(c.disk, c.attrs.Content, !av.tree.Get(path).Live())
		}
	}
	for path, h := range av.paths.hashings() {
		for _, s := range append(h.unread(), statResult{path, h.info}) {
			moves.Add(folder.DiskOf(s.info), merkle.Hash{}, !av.tree.Get(s.path).Live())
		}
	}
	for _, c := range guarded {
		if c.attrs != nil || !moves.Claim(av.catalog.CurrentDisk(c.path), av.tree.Get(c.path).Content) {
			out = append(out, c)
		}
	}
	return out
}

// countingForLater returns which of the deletions and rewrites that may be published now still count when later ones
// are checked for a burst. Renames and git's routine work do not. Finding those is expensive, so all changes count
// while they are too few to matter.
func (av *approvals) countingForLater(passed []*change, w reconcile.Waiting) []*change {
	if !av.guard.Many(w) {
		return passed
	}
	passed = slices.DeleteFunc(slices.Clone(passed), func(c *change) bool { return c.attrs == nil && c.set != nil && !c.ofCommand }) // renames
	if slices.ContainsFunc(passed, func(c *change) bool { return c.early && c.attrs == nil }) {
		passed = av.notMoved(passed)
	}
	if slices.ContainsFunc(passed, inRepository) {
		passed, _ = av.notRoutine(passed)
	}
	return passed
}
