package replica

import (
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/merkle"
)

// A part cannot call a higher part. So when it has work for one, or for later, it sets a flag at the path in the path
// table: a mark. A later stage of the turn (replica_turn.go) finds the marked paths and does the work. This file has
// the functions that set marks.

// markForScan schedules a scan of path, as if an event had reported it. Until that scan, no incoming version replaces
// the file.
func (ld *ledger) markForScan(path string) {
	ld.paths.setMustScan(path, changecheck.ByEvent)
	ld.loop.WakeIn(0)
}

// markForComparison schedules a scan of path, as if a walk of its directory had listed it.
func (ld *ledger) markForComparison(path string) {
	ld.paths.setMustScan(path, changecheck.ByScan)
	ld.loop.WakeIn(0)
}

// resume marks the incoming versions at path, and those that wait for path, as runnable, so that the receiver tries
// them again.
func (ld *ledger) resume(path string) {
	p := ld.at(path)
	waiting := p.awaitedBy
	if p.is(inbound) {
		ld.paths.mark(path, runnable)
	}
	if waiting != nil {
		ld.paths.setAwaitedBy(path, nil)
	}
	for w := range waiting {
		ld.paths.mark(w, runnable)
	}
}

// retryAt schedules a retry of the versions at a path.
func (ld *ledger) retryAt(path string, at, now time.Time) {
	ld.paths.setRetryAt(path, at)
	if at.Before(ld.nextRetry) {
		ld.nextRetry = at
	}
	ld.loop.WakeIn(at.Sub(now))
}

// retryAll ends the back-off of all incoming versions and makes them runnable, for example because a new peer may have
// their contents.
func (ld *ledger) retryAll() {
	for path, queue := range ld.paths.queues() {
		for _, in := range queue {
			in.endPause()
		}
		ld.resume(path)
	}
}

// noteVacated records that a path is now free, or a synced directory. Entries that this disk could not store because
// their names clashed with it are then retried.
func (ld *ledger) noteVacated(path string) {
	if ld.paths.count(unstorableName) > 0 {
		ld.paths.mark(path, vacated)
		ld.loop.WakeIn(0)
	}
}

// markMissing schedules a fetch of the synced version of path. The fetch happens only if the version belongs on this
// disk.
func (ld *ledger) markMissing(path string) {
	if ld.isLive(path) {
		ld.paths.mark(path, mustFetch)
	}
}

// markRevived is called when dir gets a directory entry in place of before. If the directory was deleted until now, the
// live entries in it were not wanted on this disk, and markRevived schedules their fetch.
func (ld *ledger) markRevived(dir string, before *merkle.Entry) {
	if before.Live() {
		return
	}
	for name, e := range ld.tree.Children(dir) {
		if !e.Live() {
			continue
		}
		// Without a former entry of dir, only a child that was seen before can have outlasted a dropped tombstone.
		if before == nil && !ld.catalog.Seen().Covers(e.Version.Vector) {
			continue
		}
		if path := merkle.Join(dir, name); ld.isUnfetched(path) {
			ld.markMissing(path)
			ld.markUnfetched(path)
		}
	}
}

// markUnfetched schedules a scan of the live entries below dir that are not on this disk, which leads to their fetch.
// The periodic scan would find them too, but a wait or a pass would end before it runs.
func (ld *ledger) markUnfetched(dir string) {
	for path, e := range ld.tree.All(dir) {
		if e.Live() && ld.isUnfetched(path) {
			ld.markForComparison(path)
		}
	}
}
