package replica

import (
	"slices"
	"time"

	"resonate/internal/engine/safety/burstundo"
	"resonate/internal/folder"
	"resonate/internal/folder/audit"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A burst is held only once it is large, so its first changes have already reached the peers. A revert has to undo
// those too. Package burstundo keeps the list of these sent changes. This file adds to the list, and passes the user's
// decisions on. approvals_burst.go detects the burst, and replica_burstundo.go restores the files.

// noteSent remembers deletions and rewrites that are about to be published, so that a revert can undo them if they turn
// out to be the start of a burst. It leaves out those of the first scan: they were judged as a whole, so no later burst
// includes them.
func (av *approvals) noteSent(changes []*change, now time.Time) {
	if len(changes) == 0 || av.guard.Burst == (reconcile.Burst{}) {
		return
	}
	sent, began := make(map[string]burstundo.Change, len(changes)), now
	for _, c := range changes {
		one := burstundo.Change{At: now.Add(-time.Microsecond), Deleted: c.attrs == nil} // the audit has microseconds
		if c.attrs != nil {
			one.Left = audit.ContentHash(c.attrs.Content[:])
		}
		if av.isDestructive(c) {
			began = av.guard.began
		}
		if !c.early {
			sent[c.path] = one
		}
	}
	av.logIfUnsaved(av.sent.List.Sent(sent, began, now))
}

// deletedDirs returns the deletions of directories among some changes. They do not count towards a burst.
func (av *approvals) deletedDirs(changes []*change) (dirs []*change) {
	for _, c := range changes {
		if c.attrs == nil && !c.burstChecked && av.tree.Kind(c.path) == merkle.Dir {
			dirs = append(dirs, c)
		}
	}
	return dirs
}

// logIfUnsaved logs a failure to save the list of a burst's published changes. The list in memory stays valid.
func (av *approvals) logIfUnsaved(err error) {
	if err != nil {
		av.log.Debug("cannot save the sent part of a burst: after a restart, only resonate restore has it", "cause", err)
	}
}

// holdsBurst reports whether a change of a burst needs approval.
func (av *approvals) holdsBurst() bool {
	return av.paths.any(onHold, func(path string) bool { return av.at(path).held.ofBurst() })
}

// isBurstDeletion reports whether the held change at path is a deletion that is part of a burst, and needs approval.
func (av *approvals) isBurstDeletion(path string) bool {
	h := av.at(path).held
	return h.ofBurst() && h.attrs == nil
}

// revertSent schedules the undo of a burst's changes at and below paths that were published before it was recognized,
// and returns their number. If endsBurst is true, nothing of the burst needs approval any more, and all its sent
// changes are undone. rewrites says whether the held part has rewrites: see burstundo.List.Revert.
func (av *approvals) revertSent(paths []string, endsBurst, rewrites bool) int {
	if endsBurst {
		paths = []string{""}
	}
	n, err := av.sent.List.Revert(folder.Below(paths...), rewrites)
	av.logIfUnsaved(err)
	av.sent.Wake()
	return n
}

// approveSent keeps the already published changes of a burst, at and below paths, from being undone. It returns how
// many of them were scheduled for an undo.
func (av *approvals) approveSent(paths []string) int {
	if len(paths) == 0 {
		return 0
	}
	n, err := av.sent.List.Keep(folder.Below(paths...))
	av.logIfUnsaved(err)
	return n
}

// expireSentChanges forgets the published deletions and rewrites that no revert of a burst can cover any more, and
// starts the scheduled undos. It does nothing until the first scan has found the last run's holds again, since the
// burst would look decided.
func (av *approvals) expireSentChanges(now time.Time) {
	if !av.catalog.Scanned() || av.review.Open() || av.paths.count(onHoldBefore) > 0 {
		return
	}
	if av.sent.List.Awaits() && !av.holdsBurst() {
		av.logIfUnsaved(av.sent.List.Decided())
	}
	if !av.guard.waits {
		av.logIfUnsaved(av.sent.List.Expire(now))
	}
	av.sent.StartWhenDue(now)
}

// burstAmong reports whether any of the held paths is part of a burst, and whether one of those is a rewrite.
func (av *approvals) burstAmong(paths []string) (burst, rewrites bool) {
	paths = slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return !av.at(path).held.ofBurst() })
	return len(paths) > 0, slices.ContainsFunc(paths, func(path string) bool { return av.holdsNew(av.at(path).held.change) })
}
