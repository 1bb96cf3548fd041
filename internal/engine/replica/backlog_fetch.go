package replica

import "time"

// This file prioritizes the downloads that a caller waits for, and removes abandoned partial downloads. apply_fetch.go
// starts the downloads, and backlog.go describes the queues.

// prioritize makes the incoming versions at the covered paths urgent, because a caller waits for them. They are then
// fetched first, and from any peer. A deletion or link keeps waiting for an earlier file only if that is covered too.
func (bl *backlog) prioritize(covers func(string) bool) {
	for path, p := range bl.paths.with(inbound) {
		if !covers(path) {
			continue
		}
		if file := bl.deletionOrder.awaited(p.first()).Path; file == "" || !covers(file) {
			bl.prioritizeAt(path)
		}
	}
}

// prioritizeAt makes the incoming versions of path urgent. It also ends their waits for earlier new files and for an
// unmetered connection.
func (bl *backlog) prioritizeAt(path string) {
	bl.deletionOrder.release(path)
	for _, in := range bl.at(path).incoming {
		if waited := bl.endMeteredWait(in); in.prioritize() || waited {
			bl.resume(path)
			bl.loop.WakeIn(0)
		}
		bl.fetcher.Advance(&in.want)
	}
}

// prioritize marks the download of the version as urgent. It reports whether that has ended a wait for a nearer peer or
// for an upload, in which case the caller must resume the path.
func (in *incoming) prioritize() bool {
	waits := (in.want.AwaitsRelay() || in.uploader != nil) && !in.want.Urgent()
	in.want.Prioritize()
	if waits {
		in.endPause()
	}
	return waits
}

// formerNames returns the names under which to ask peers for the file at path. A lazy node may have renamed it without
// having its content.
func (bl *backlog) formerNames(path string) []string {
	if !bl.o.Lazy {
		return []string{path}
	}
	return bl.notes.FormerNames(path)
}

// dropOldParts removes the partial downloads that are old or no longer needed. sessionHost.RootsEqual usually removes
// the latter. But a fetch may be given up after the trees have become equal, so this function checks again when the
// node is idle. It waits for a second without changes, because the last root that a peer sent may be out of date.
func (bl *backlog) dropOldParts(now time.Time) {
	if bl.parts.Len() > 0 && bl.paths.count(inbound) == 0 && now.Sub(bl.sessions.LastChange) > time.Second && !bl.busy(changing) && bl.equalToAny() {
		bl.parts.DropSettled(now)
	}
	bl.parts.DropOld(now)
}
