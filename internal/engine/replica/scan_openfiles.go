package replica

import (
	"slices"
	"time"

	"resonate/internal/engine/disk/editors"
	"resonate/internal/engine/disk/inuse"
	"resonate/internal/engine/disk/reader"
	"resonate/internal/engine/peers/deletionorder"
	"resonate/internal/engine/peers/moves"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/watcher"
)

// unfinishedFiles keeps the scan from finding a change in a file that waits for its close: see inuse.Unfinished. Such a
// file is no work in progress, so nothing else waits for it. Whoever needs it asks for it.
type unfinishedFiles struct {
	*inuse.Unfinished
	sc *scanner

	partial map[string]merkle.Hash // the last content of each file that was open for writing when it was read
	unsent  deletionorder.Unsent
}

// observe notes the files that a batch of events shows to be finished.
func (u *unfinishedFiles) observe(b watcher.Batch) {
	now := time.Now()
	for _, path := range b.Closed {
		u.NoteFinished(path, now)
	}
	for _, m := range b.Renames {
		u.NoteFinished(m.To, now)
		u.unsent.NoteRename(m.From, m.To)
	}
}

// mayWait reports whether a file is of a kind that waits: rules, and the lock file of an editor, are of use while
// they are open. If a peer's version, a hold or a pass needs the change, it lets the next version pass.
func (u *unfinishedFiles) mayWait(path string) bool {
	if u.sc.at(path).is(inbound|onHold|onHoldBefore) || u.sc.endsSoon() {
		u.Send(path, time.Now())
	}
	return !u.sc.catalog.HasRules(path) && editors.DocumentOf(path) == ""
}

// skips reports whether a file need not be read, because it still waits.
func (u *unfinishedFiles) skips(path string, info safefs.Info) bool {
	return u.Has(path) && u.mayWait(path) && u.StillWaits(path, info, time.Now())
}

// withholds reports whether a file that was read has to wait. An earlier change of it is then out of date.
func (u *unfinishedFiles) withholds(res *reader.Result) bool {
	sc, path, info := u.sc, res.Path, res.Info
	recorded, synced := sc.catalog.CurrentDisk(path), sc.tree.Get(path)
	if isSynced := res.Stable && synced.Live() && synced.Content == res.Blocks.Root(); !res.Open || isSynced || !u.mayWait(path) {
		u.Forget(path)
		return false
	}
	isNew := func() bool {
		if recorded.Kind != merkle.File || !synced.Live() || recorded.Inode != info.Inode || info.Size < recorded.Size {
			return true
		}
		before := sc.catalog.BlocksOf(path, synced.Content)
		return info.Size > recorded.Size && !moves.ShareBlock(before, res.Blocks) && !sc.editors.BeginsWith(path, before)
	}
	open := inuse.OpenFile{
		Path: path, Info: info, MayBeStale: sc.editors.MayBeStale(path),
		IsNew: isNew, IsBinary: func() bool { return sc.looksBinary(path) },
	}
	if !u.Waits(open, time.Now()) {
		return false
	}
	sc.paths.setChange(path, nil)
	sc.loop.WakeIn(0)
	return true
}

// found is called with the change that a read has found. It notes whether that only extends a part of the file.
func (u *unfinishedFiles) found(c *change, open bool) {
	u.NoteSent(c.path)
	last, wasOpen := u.partial[c.path]
	if delete(u.partial, c.path); open {
		u.partial[c.path] = c.attrs.Content
	}
	synced, before := u.sc.tree.Get(c.path), u.sc.at(c.path).change
	if wasOpen && synced.Live() && (synced.Content == last || before != nil && before.extends) {
		c.extends = synced.Size == 0 || u.sc.editors.BeginsWith(c.path, u.sc.catalog.BlocksOf(c.path, synced.Content))
	}
}

// sendFor has the waiting files sent that w covers, each once.
func (u *unfinishedFiles) sendFor(w *waiter) {
	for _, path := range u.Waiting() {
		if w.covers(path) && !w.sent[path] {
			if w.sent == nil {
				w.sent = make(map[string]bool)
			}
			w.sent[path] = true
			u.Send(path, time.Now())
			u.sc.markForScan(path)
		}
	}
}

// stillOpen returns the changed files that are not read yet because a program is writing them.
func (u *unfinishedFiles) stillOpen() []string {
	return append(u.sc.watcher.Settling(), u.Waiting()...)
}

// isSent reports whether the peers know more of a path than that it is an empty file.
func (u *unfinishedFiles) isSent(path string) bool {
	e := u.sc.tree.Get(path)
	return e.Live() && (e.Size > 0 || e.IsDir())
}

// prioritizeDeletions lets the deletions that w covers go ahead of the open files, unless w has those sent.
func (u *unfinishedFiles) prioritizeDeletions(w *waiter) {
	staysOpen := func(path string) bool { return !w.needsUnfinished() || !w.covers(path) }
	if !slices.ContainsFunc(u.stillOpen(), staysOpen) {
		return
	}
	for path, c := range u.sc.paths.changes() {
		if c.behindFiles && !c.awaited && w.covers(path) {
			c.awaited = true
			u.sc.loop.WakeIn(0)
		}
	}
}

// rescanClosed has the files scanned that were closed without an event.
func (u *unfinishedFiles) rescanClosed(now time.Time) {
	over, next := u.ReleaseFinished(now, func(path string) bool { return u.sc.at(path).is(beingRead | mustScan) })
	for _, path := range over {
		u.sc.markForComparison(path)
	}
	if next > 0 {
		u.sc.loop.WakeIn(next)
	}
	if u.sc.paths.count(changedHere) == 0 { // otherwise a deletion may still need the list
		u.unsent.Sweep(u.isSent, now)
	}
}
