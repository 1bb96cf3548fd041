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

// Half of an archive or a video is of no use to a peer. So a new or rewritten file that is still open for writing may
// be unfinished, and then gets no change until it is closed. inuse.Unfinished has the rules, and this file applies them
// to the reads of scan_read.go.

// unfinishedFiles tracks the files that wait for their close. They do not count as work in progress, so nothing else
// waits for them. A caller that needs one has it sent as it is (sendFor).
type unfinishedFiles struct {
	*inuse.Unfinished
	sc *scanner

	partial map[string]merkle.Hash // the last content of each file that was open for writing when it was read
	unsent  deletionorder.Unsent
}

// observe marks the files as finished that a batch of events shows to be closed or renamed.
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

// mayWait reports whether the file at path is of a kind whose publishing waits until its writer closes it. Rule files
// and editors' lock files never wait, because they matter while they are open. If an incoming version, a held change or
// a sync pass needs the change now, mayWait also lets the file be sent as it is.
func (u *unfinishedFiles) mayWait(path string) bool {
	if u.sc.at(path).is(inbound|onHold|onHoldBefore) || u.sc.endsSoon() {
		u.Send(path, time.Now())
	}
	return !u.sc.catalog.HasRules(path) && editors.DocumentOf(path) == ""
}

// skips reports whether a file need not be read, because a program is still writing it and it would not be published
// yet.
func (u *unfinishedFiles) skips(path string, info safefs.Info) bool {
	return u.Has(path) && u.mayWait(path) && u.StillWaits(path, info, time.Now())
}

// withholds reports whether a file that was just read must not be published until its writer closes it. If so, it drops
// any earlier change of the file, which is out of date.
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

// found is called with the change that a read has found. open says whether the file was open for writing. It sets
// c.extends if the synced version was itself read during the writing, and c only appends to it.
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

// sendFor lets the files that the waiter w covers be sent as they are, although programs are still writing them, and
// schedules their scan. It does so once for each file, so that a program that keeps writing cannot prolong the wait.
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

// isSent reports whether the tree has a directory or some content at path, and not just an empty file.
func (u *unfinishedFiles) isSent(path string) bool {
	e := u.sc.tree.Get(path)
	return e.Live() && (e.Size > 0 || e.IsDir())
}

// prioritizeDeletions lets the deletions that w covers stop waiting for new files that are still open. It does nothing
// if w has all those files sent anyway.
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

// rescanClosed schedules a scan of the files that were waiting for their writers to close them, and whose wait has
// ended without an event.
func (u *unfinishedFiles) rescanClosed(now time.Time) {
	over, next := u.ReleaseFinished(now, func(path string) bool { return u.sc.at(path).is(beingRead | mustScan) })
	for _, path := range over {
		u.sc.markForComparison(path)
	}
	if next > 0 {
		u.sc.loop.WakeIn(next)
	}
	if u.sc.paths.count(changedHere) == 0 { // a pending deletion may still need the list
		u.unsent.Sweep(u.isSent, now)
	}
}
