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

// This file tells package burstundo what is sent of a burst, and what the user decides.

// noteSent notes deletions and rewrites that are about to be published. What the first scan has found was judged as a
// whole, so no later burst includes it.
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
	av.checkSaved(av.sent.List.Sent(sent, began, now))
}

// deletedDirs returns the deletions of directories among some changes. The guard does not count those.
func (av *approvals) deletedDirs(changes []*change) (dirs []*change) {
	for _, c := range changes {
		if c.attrs == nil && !c.burstChecked && av.tree.Kind(c.path) == merkle.Dir {
			dirs = append(dirs, c)
		}
	}
	return dirs
}

func (av *approvals) checkSaved(err error) {
	if err != nil {
		av.log.Debug("cannot save the sent part of a burst: after a restart, only resonate restore has it", "cause", err)
	}
}

// holdsBurst reports whether a change of a burst needs approval.
func (av *approvals) holdsBurst() bool {
	return av.paths.any(onHold, func(path string) bool { return av.at(path).held.ofBurst() })
}

// isBurstDeletion reports whether the deletion of a held path is part of a burst, and needs approval.
func (av *approvals) isBurstDeletion(path string) bool {
	h := av.at(path).held
	return h.ofBurst() && h.attrs == nil
}

// revertSent follows the revert of some paths, and counts the sent changes that are taken back with it: those below the
// paths, or all if the revert has ended the burst. rewrites is as for burstundo.List.Revert.
func (av *approvals) revertSent(paths []string, endsBurst, rewrites bool) int {
	if endsBurst {
		paths = []string{""}
	}
	n, err := av.sent.List.Revert(folder.Below(paths...), rewrites)
	av.checkSaved(err)
	av.sent.Wake()
	return n
}

// approveSent leaves the sent changes below some paths as they are, and counts those that were being reverted.
func (av *approvals) approveSent(paths []string) int {
	if len(paths) == 0 {
		return 0
	}
	n, err := av.sent.List.Keep(folder.Below(paths...))
	av.checkSaved(err)
	return n
}

// expireSentChanges forgets what no revert can concern any more, and takes back what is due.
func (av *approvals) expireSentChanges(now time.Time) {
	if !av.catalog.Scanned() || av.review.Open() || av.paths.count(onHoldBefore) > 0 {
		return
	}
	if av.sent.List.Awaits() && !av.holdsBurst() {
		av.checkSaved(av.sent.List.Decided())
	}
	if !av.guard.waits {
		av.checkSaved(av.sent.List.Expire(now))
	}
	av.sent.StartWhenDue(now)
}

// burstAmong reports whether some held paths include a part of a burst, and whether that has a rewrite.
func (av *approvals) burstAmong(paths []string) (burst, rewrites bool) {
	paths = slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return !av.at(path).held.ofBurst() })
	return len(paths) > 0, slices.ContainsFunc(paths, func(path string) bool { return av.holdsNew(av.at(path).held.change) })
}
