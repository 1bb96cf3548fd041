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

// This file puts the deletions and rewrites before the reconcile.Guard, and holds those that are a burst.

// A burstGuard decides whether deletions and rewrites are held, once it has seen all their events.
type burstGuard struct {
	reconcile.Guard
	lastFound    time.Time // when the last deletion or rewrite was found
	checkBurstAt time.Time // when to ask the guard again about waiting changes; zero: none waits
	draining     bool      // a flush of the watcher is running
	drainedUpTo  time.Time // all events up to then have been seen

	waits       bool         // the last verdict was to wait
	began       time.Time    // when the changes began to wait
	stampBefore merkle.Stamp // the last one that was issued before the changes began to wait
}

// checkBurst returns the verdict on deletions and rewrites, and those of them that count towards a burst.
func (av *approvals) checkBurst(guarded []*change, now time.Time) (_ reconcile.Verdict, counted []*change) {
	if !av.guard.waits {
		av.guard.began, av.guard.stampBefore = now, av.catalog.Stamps.Last()
	}
	counted = guarded
	waiting := av.toJudge(counted, now)
	verdict, again := av.guard.Judge(waiting, now)
	mayBeMoved := func(c *change) bool { return c.attrs == nil && av.scanner.awaitsEvents(c.path) }
	if verdict == reconcile.Hold && slices.ContainsFunc(guarded, mayBeMoved) { // a hold would outlast the proof of a move
		av.guard.waits, av.guard.checkBurstAt = true, time.Time{}
		return reconcile.Postpone, guarded // the loop takes a turn when explainOrigins has the events
	}
	if verdict == reconcile.Hold { // unless the files were only moved, or git has them
		var busy bool
		counted, busy = av.notRoutine(av.notMoved(guarded))
		waiting = av.toJudge(counted, now)
		verdict, again = av.guard.Judge(waiting, now)
		if verdict == reconcile.Hold && busy && av.guard.IsRecentHold(av.guard.lastFound, now) { // its lock file may be stale
			verdict, again = reconcile.Postpone, gitPollInterval
		}
	}
	if av.guard.checkBurstAt = (time.Time{}); verdict == reconcile.Postpone {
		av.guard.checkBurstAt = now.Add(again)
	}
	mayGrow := av.guard.Burst != reconcile.Burst{} && waiting.Deletions > waiting.Recreated
	if verdict == reconcile.Go && mayGrow && !av.drained(av.guard.lastFound) {
		verdict, again = reconcile.Postpone, maxDrain
	}
	av.guard.waits = verdict == reconcile.Postpone
	if av.guard.waits {
		av.loop.WakeIn(again)
	} else if verdict == reconcile.Go {
		counted = av.stillCounting(counted, waiting)
	}
	return verdict, counted
}

// gitPollInterval is how often a burst is judged again while git is in the middle of a checkout.
const gitPollInterval = 200 * time.Millisecond

func inRepository(c *change) bool {
	u, _ := appfiles.InRepository(c.path)
	return u.Kind == appfiles.Git
}

// notRoutine returns guarded without the changes that are git's routine work. It lets those pass, and makes the guard
// forget such changes that have passed already. busy reports that git has not finished.
func (av *approvals) notRoutine(guarded []*change) (rest []*change, busy bool) {
	routine, busy := av.git.Indexes.Routine(av.tree, append(pathsOf(guarded), av.guard.Recent()...))
	av.guard.Discount(routine)
	av.checkSaved(av.sent.List.Discount(routine))
	for _, c := range guarded {
		if c.burstChecked = routine[c.path] && !av.catalog.MayMeanFreeing(c.path); !c.burstChecked {
			rest = append(rest, c)
		}
	}
	return rest, busy
}

// toJudge sums up changes for the guard.
func (av *approvals) toJudge(guarded []*change, now time.Time) reconcile.Waiting {
	if len(guarded) == 0 {
		return reconcile.Waiting{} // not worth counting the folder's files
	}
	w := reconcile.Waiting{Last: av.guard.lastFound, Total: triage.FilesHere(av.tree, av.rules.Selection())}
	early, again := false, false
	for _, c := range guarded {
		early, again = early || c.early, again || av.at(c.path).is(reverted)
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
		case h.Reverting && !again: // it counts if a restored file has changed again
		case h.Reverting, av.guard.IsRecentHold(h.Began(), now):
			w.Held++
		case early:
			w.HeldEarlier++
		}
	}
	return w
}

// holdBurst holds a burst until the user decides.
func (av *approvals) holdBurst(burst []*change, now time.Time) {
	why := hold.New(index.HeldBurst, now)
	if slices.ContainsFunc(burst, func(c *change) bool { return c.attrs == nil && av.catalog.MayMeanFreeing(c.path) }) {
		why.Reason = index.HeldUnselected
	}
	files, began := 0, av.guard.began
	for _, c := range burst {
		if c.early { // the last run may have sent the first part
			began = av.started
		}
		if av.holdChange(c, why).file {
			files++
		}
	}
	av.holdUnits()
	av.noteBurst()
	av.checkSaved(av.sent.List.Held(began, now))
	av.reportHeld(why, files)
}

func pathsOf(changes []*change) []string {
	paths := make([]string, len(changes))
	for i, c := range changes {
		paths[i] = c.path
	}
	return paths
}

// maxDrain bounds how long deletions wait for what the watcher has not handed over yet.
const maxDrain = 100 * time.Millisecond

// drained reports whether the loop has seen all events up to a time. If not, it asks the watcher, which may lag.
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

// notMoved returns guarded without the deletions of files that are there under another name.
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

// stillCounting returns those of the passed changes that add to later ones. It spares a few changes the search.
func (av *approvals) stillCounting(passed []*change, w reconcile.Waiting) []*change {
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
