package replica

import "time"

// This file prioritizes the downloads that a caller waits for, and drops abandoned ones. apply_fetch.go starts them.

// prioritize has the incoming versions at the covered paths fetched first, and from any peer: a caller waits for them.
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

// prioritizeAt is prioritize for one path.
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

// prioritize ends the wait for a nearer peer or for an upload, and reports whether there was one.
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

// dropOldParts drops the partial downloads that no fetch has resumed, or can resume. A fetch may have been given up
// after the trees became equal. The peer's last root may be out of date, too.
func (bl *backlog) dropOldParts(now time.Time) {
	if bl.parts.Len() > 0 && bl.paths.count(inbound) == 0 && now.Sub(bl.sessions.LastChange) > time.Second && !bl.busy(changing) && bl.equalToAny() {
		bl.parts.DropSettled(now)
	}
	bl.parts.DropOld(now)
}
