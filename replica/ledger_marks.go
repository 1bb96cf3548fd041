package replica

import (
	"time"

	"resonate/merkle"
)

// A stage that has work for another one leaves a mark at the path. The turn hands the marked paths to their stages.

// markForScan has a path scanned as if an event had reported it. Until then, no version is put over it.
func (r *Replica) markForScan(path string) {
	r.paths.setMustScan(path, true)
	r.loop.WakeIn(0)
}

// markForComparison has a path scanned as if a walk had listed it.
func (r *Replica) markForComparison(path string) {
	r.paths.setMustScan(path, false)
	r.loop.WakeIn(0)
}

// resume makes the versions at path, and those that wait for path, runnable in this turn.
func (r *Replica) resume(path string) {
	p := r.at(path)
	waiting := p.awaitedBy
	if p.is(inbound) {
		r.paths.mark(path, runnable)
	}
	if waiting != nil {
		r.paths.setAwaitedBy(path, nil)
	}
	for w := range waiting {
		r.paths.mark(w, runnable)
	}
}

// retryAt schedules a retry of the versions at a path.
func (r *Replica) retryAt(path string, at, now time.Time) {
	r.paths.setRetryAt(path, at)
	if at.Before(r.nextRetry) {
		r.nextRetry = at
	}
	r.loop.WakeIn(at.Sub(now))
}

// retryAll retries all versions that wait for their time: a peer may now have what they lack.
func (r *Replica) retryAll() {
	for path, queue := range r.paths.queues() {
		for _, in := range queue {
			in.endPause()
		}
		r.resume(path)
	}
}

// noteVacated notes that a path is free, or is now a synced directory. Shelved entries that it blocked are retried.
func (r *Replica) noteVacated(path string) {
	if r.paths.count(shelvedName) > 0 {
		r.paths.mark(path, vacated)
		r.loop.WakeIn(0)
	}
}

// markMissing has the synced version of a path fetched, if it belongs on this disk.
func (r *Replica) markMissing(path string) {
	if r.isLive(path) {
		r.paths.mark(path, mustFetch)
	}
}

// markRevived marks what is missing in a directory whose entry was before. While that was deleted, nothing in it was
// wanted here.
func (r *Replica) markRevived(dir string, before *merkle.Entry) {
	if before.Live() {
		return
	}
	for name, e := range r.tree.Children(dir) {
		if !e.Live() {
			continue
		}
		if before == nil && !r.catalog.Seen().Covers(e.Version.Vector) { // else it has outlasted the tombstone
			continue
		}
		if path := merkle.Join(dir, name); r.isUnfetched(path) {
			r.markMissing(path)
			r.markUnfetched(path)
		}
	}
}

// markUnfetched has the unfetched entries below dir compared with the disk, and so fetched. A scan does that too, but
// peers' waits and passes would end before it.
func (r *Replica) markUnfetched(dir string) {
	for path, e := range r.tree.All(dir) {
		if e.Live() && r.isUnfetched(path) {
			r.markForComparison(path)
		}
	}
}
