package replica

import (
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/merkle"
)

// A part that has work for a higher one, or for later, leaves a mark at the path. The turn hands the marked paths to
// their parts.

// markForScan has a path scanned as if an event had reported it. Until then, no version is put over it.
func (ld *ledger) markForScan(path string) {
	ld.paths.setMustScan(path, changecheck.ByEvent)
	ld.loop.WakeIn(0)
}

// markForComparison has a path scanned as if a walk had listed it.
func (ld *ledger) markForComparison(path string) {
	ld.paths.setMustScan(path, changecheck.ByScan)
	ld.loop.WakeIn(0)
}

// resume makes the versions at path, and those that wait for path, runnable in this turn.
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

// retryAll retries all versions that wait for their time: a peer may now have what they lack.
func (ld *ledger) retryAll() {
	for path, queue := range ld.paths.queues() {
		for _, in := range queue {
			in.endPause()
		}
		ld.resume(path)
	}
}

// noteVacated notes that a path is free, or is now a synced directory. Unstorable entries that it blocked are retried.
func (ld *ledger) noteVacated(path string) {
	if ld.paths.count(unstorableName) > 0 {
		ld.paths.mark(path, vacated)
		ld.loop.WakeIn(0)
	}
}

// markMissing has the synced version of a path fetched, if it belongs on this disk.
func (ld *ledger) markMissing(path string) {
	if ld.isLive(path) {
		ld.paths.mark(path, mustFetch)
	}
}

// markRevived marks what is missing in a directory whose entry was before. While that was deleted, nothing in it was
// wanted here.
func (ld *ledger) markRevived(dir string, before *merkle.Entry) {
	if before.Live() {
		return
	}
	for name, e := range ld.tree.Children(dir) {
		if !e.Live() {
			continue
		}
		if before == nil && !ld.catalog.Seen().Covers(e.Version.Vector) { // else it has outlasted the tombstone
			continue
		}
		if path := merkle.Join(dir, name); ld.isUnfetched(path) {
			ld.markMissing(path)
			ld.markUnfetched(path)
		}
	}
}

// markUnfetched has the unfetched entries below dir compared with the disk, and so fetched. A scan does that too, but
// peers' waits and passes would end before it.
func (ld *ledger) markUnfetched(dir string) {
	for path, e := range ld.tree.All(dir) {
		if e.Live() && ld.isUnfetched(path) {
			ld.markForComparison(path)
		}
	}
}
