package replica

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"resonate/beneath"
	"resonate/control"
	"resonate/folder"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/evidence"
	"resonate/replica/internal/loop"
	"resonate/replica/internal/triage"
)

// A burst of deletions and rewrites is held for approval. A change that is being undone is held until it is replaced.

// The kinds of held changes, as the user sees them.
const (
	heldDeleted   = "deleted"   // by a burst
	heldRewritten = "rewritten" // by a burst
	heldSuspect   = "suspect"   // crash debris, found damaged, or being undone since an earlier run
	heldLocal     = "local"     // made on a node that only receives
	heldLocked    = "locked"    // made while somebody else holds a lock, and being undone
	heldCopy      = "old-copy"  // it may come from an older copy of the folder
)

// A heldChange is a change that needs approval, or is being undone.
type heldChange struct {
	*change
	kind       string
	since      time.Time
	reinstated bool   // it is being undone
	cause      string // of heldLocked; of heldLocal after a backup was restored; of a burst
	file       bool   // a file was deleted or rewritten: directories that went with it do not count
	debris     bool   // of heldSuspect: a crash has left the file empty or all zeros
}

// holdChange holds a change until the user decides.
func (r *Replica) holdChange(c *change, kind string, now time.Time) *heldChange {
	h := &heldChange{kind: kind, since: now, file: r.isDestructive(c)}
	h.note(c)
	r.paths.setHeld(c.path, h)
	return h
}

// note stores the latest change of a held path.
func (h *heldChange) note(c *change) {
	c.data = nil // it is not sent, and many changes may be held for long
	h.change = c
	if h.ofBurst() {
		h.kind = burstKind(c)
	}
}

// burstKind returns the kind of a held change in a burst.
func burstKind(c *change) string {
	if c.attrs == nil {
		return heldDeleted
	}
	return heldRewritten
}

// ofBurst reports whether a held change is part of a burst that needs approval.
func (h *heldChange) ofBurst() bool {
	return h != nil && (h.kind == heldDeleted || h.kind == heldRewritten) && !h.reinstated
}

// fact returns what reconcile has to know of a held change.
func (h *heldChange) fact() reconcile.Held {
	switch {
	case h == nil:
		return reconcile.NotHeld
	case h.reinstated:
		return reconcile.Undoing
	case h.kind == heldLocal:
		return reconcile.HeldLocal
	}
	return reconcile.HeldForWord
}

// isBack reports whether the user has restored the synced version of a file that a burst deleted or rewrote.
func (r *Replica) isBack(h *heldChange, c *change) bool {
	mine := r.tree.Get(c.path)
	return (h.ofBurst() || h.ofCopy()) && c.attrs != nil && mine.Live() && c.attrs.Kind == mine.Kind && !r.isDestructive(c)
}

// withhold acts on the verdict of package triage, and reports whether that keeps a change from being published.
func (r *Replica) withhold(c *change) bool {
	r.backups.noteChange(c)
	rules := triage.Rules{
		ReceiveOnly: r.o.Mode == Receive, Burst: r.guard.Burst,
		Catalog: r.catalog, Metadata: &r.metadata, Backups: r.backups.Guard,
	}
	before := r.at(c.path).is(onHoldBefore)
	verdict := rules.Judge(triage.Change{
		Path: c.path, Attrs: c.attrs, Disk: c.disk, Blocks: c.blocks, Cause: c.cause, Scan: c.scan, Judged: c.judged,
		HeldBefore: before, DirUnclear: r.at(dirOf(c.path)).held.ofCopy(), Derived: r.backups.isDerived(c),
	})
	if r.at(c.path).held.awaitsPeer() {
		r.paths.setHeld(c.path, nil)
	}
	if before {
		r.paths.unmark(c.path, onHoldBefore)
	}
	switch verdict {
	case triage.Repair, triage.Outdated, triage.Unclear, triage.OldState, triage.Evicted, triage.LocalCopy:
		r.backups.take(c, verdict)
	case triage.Again:
		r.holdChange(c, burstKind(c), time.Now()).cause = r.burstCause(c)
	case triage.Damaged, triage.Debris:
		r.holdDamaged(c, verdict == triage.Debris)
	case triage.Local:
		r.acquit(c.path)
		r.holdLocal(c)
	case triage.Nothing:
		r.paths.setHeld(c.path, nil)
		fallthrough
	case triage.Publish:
		r.acquit(c.path)
		return false
	}
	return true
}

// acquit notes that the file at a path is a user's work after all.
func (r *Replica) acquit(path string) {
	if rec := r.catalog.Record(path); rec != nil && rec.Suspect {
		rec.Acquit()
		r.markChanged(path)
	}
}

// holdBurst holds a burst until the user decides. files counts its files, without the directories.
func (r *Replica) holdBurst(burst []*change, files int, now time.Time) {
	cause := r.burstCause(burst...)
	for _, c := range burst {
		r.holdChange(c, burstKind(c), now).cause = cause
		r.markChanged(c.path) // so that the hold survives a restart
		r.paths.setChange(c.path, nil)
	}
	r.journal.Emit(control.Event{Kind: control.EventHeld, Count: uint64(files), Cause: cause})
	r.log.Warn(cause+": held, not sent to any peer",
		"files", files, "remedy", "review them with resonate held, then run resonate held approve or resonate held revert")
}

// heldWith counts the held files that belong with the waiting changes. These are the files of a burst that goes on. The
// files of a burst that is being undone count too, if a restored file has changed again.
func (r *Replica) heldWith(guarded []*change, now time.Time) (n int) {
	undoing := 0
	for _, h := range r.paths.holds() {
		switch {
		case !h.file:
		case h.ofBurst() && r.guard.Lately(h.since, now):
			n++
		case h.undoing():
			undoing++
		}
	}
	if slices.ContainsFunc(guarded, func(c *change) bool { return r.at(c.path).is(reverted) }) {
		n += undoing
	}
	return n
}

// undoing reports whether a held change is being undone at the user's request. After a restart its kind is suspect.
func (h *heldChange) undoing() bool {
	return h != nil && h.reinstated && (h.kind == heldDeleted || h.kind == heldRewritten || h.kind == heldSuspect)
}

// isReverted reports whether a held change is being undone, and is neither damage nor was refused by a lock.
func (h *heldChange) isReverted() bool {
	return h != nil && h.reinstated && h.kind != heldSuspect && h.kind != heldLocked
}

// endHeld ends a hold when the synced version is back. It marks an undone path as reverted while others are held.
func (r *Replica) endHeld(path string) {
	undone := r.at(path).held.undoing()
	r.paths.setHeld(path, nil)
	if r.paths.count(onHold) == 0 {
		r.paths.unmarkAll(reverted)
	} else if undone {
		r.paths.mark(path, reverted)
	}
}

// maxDrain bounds how long deletions wait for what the watcher has not handed over yet.
const maxDrain = 100 * time.Millisecond

// drained reports whether the loop has seen all events up to a time. If not, it flushes the watcher, which may lag.
func (r *Replica) drained(upTo time.Time) bool {
	if r.guard.drainedUpTo.After(upTo) {
		return true
	}
	if r.guard.draining {
		return false
	}
	r.guard.draining = true
	begun := time.Now()
	left, _ := r.origins.LastUnexplained()
	r.loop.Go(func() {
		ctx, cancel := context.WithTimeout(r.ctx, maxDrain)
		defer cancel()
		if err := r.watcher.Flush(ctx); err != nil {
			r.log.Debug("evaluating deletions before all events have arrived", "cause", err)
		}
		r.loop.Post(func() {
			r.guard.draining, r.guard.drainedUpTo = false, begun
			r.origins.ExplainUpTo(left) // so the deletions that the guard passes together are also published together
		})
	})
	return false
}

// notMoved returns guarded without the deletions of files that are there under another name.
func (r *Replica) notMoved(guarded []*change) (out []*change) {
	there := make(map[triage.File]bool)
	for path, rec := range r.catalog.AllRecords() {
		if c := r.at(path).change; rec.Disk().Kind != merkle.Dir && (c == nil || c.attrs != nil) {
			there[triage.FileOf(rec.Disk())] = true
		}
	}
	for _, c := range r.paths.changes() {
		if c.attrs != nil {
			there[triage.FileOf(c.disk)] = true
		}
	}
	for _, h := range r.paths.hashings() {
		there[triage.FileOf(folder.DiskOf(h.info))] = true
		for _, s := range h.unread() {
			there[triage.FileOf(folder.DiskOf(s.info))] = true
		}
	}
	for _, c := range guarded {
		if c.attrs != nil || !there[triage.FileOf(r.catalog.CurrentDisk(c.path))] {
			out = append(out, c)
		}
	}
	return out
}

// burstCause says why the changes of a burst are held.
func (r *Replica) burstCause(burst ...*change) string {
	selection := r.rules.Selection()
	if slices.ContainsFunc(burst, func(c *change) bool { return c.attrs == nil && selection.LeavesOut(c.path, false) }) {
		return "files were deleted in a directory that is unselected, but still synced"
	}
	return "many files were deleted or rewritten at once"
}

// heldList returns what is held, for the user.
func (r *Replica) heldList() []control.Held {
	out := make([]control.Held, 0, r.paths.count(onHold))
	for path, h := range r.paths.holds() {
		out = append(out, h.item(path))
	}
	slices.SortFunc(out, func(a, b control.Held) int { return strings.Compare(a.Path, b.Path) })
	return out
}

// item describes what is held at path, for the user.
func (h *heldChange) item(path string) control.Held {
	item := control.Held{Path: path, Kind: h.kind, Since: h.since}
	switch h.kind {
	case heldLocal:
		item.Cause = "changed here, and this node is receive-only"
		item.Remedy = "resonate held revert, or to send such changes: resonate config set mode=both"
		if h.awaitsPeer() {
			item.Cause, item.Remedy = h.cause, "wait for a peer, or resonate held approve"
		} else if h.ofCopy() {
			item.Cause, item.Remedy = h.cause, "resonate held revert"
		}
	case heldCopy:
		item.Cause, item.Remedy = oldFolderCause, "run resonate held revert to get the peers' version, or resonate held approve to send this one"
	case heldLocked:
		item.Cause, item.Remedy = "being undone: "+h.cause, "wait for a peer that has it"
		return item
	case heldSuspect:
		item.Cause = "the file is damaged, or a change of it was being undone when the daemon exited"
		if h.debris {
			item.Cause = "the crash left this file empty or all zeros"
		}
		item.Cause += "; the peers' version replaces it as soon as one is connected"
		item.Remedy = "wait for a peer, or resonate held approve " + path
	default:
		item.Cause = h.cause
		item.Remedy = "resonate held approve, or resonate held revert"
	}
	if h.reinstated && h.kind != heldSuspect {
		item.Cause = "being reverted: waiting for a peer that has it"
		item.Remedy = "wait for one"
		if !h.local() {
			item.Remedy += ", or send the local version with resonate held approve " + path
		}
	}
	return item
}

// approve publishes held changes: those at and below the given paths, or all that are not being reverted.
func (r *Replica) approve(paths []string) (n int, err error) {
	if r.o.Mode == Receive {
		return 0, errOnlyReceives
	}
	chosen := make(map[string]bool)
	for path, h := range r.paths.holds() {
		reverting := h.reinstated && h.kind != heldSuspect && len(paths) == 0
		if selects(paths, path) && !reverting {
			chosen[path] = true
		}
	}
	if err := r.chooseJournals(chosen); err != nil {
		return 0, err
	}
	approved := make(map[*change]bool)
	for path := range chosen {
		approved[r.release(path)] = true
	}
	if len(approved) > 0 {
		r.guard.Decided()
	}
	r.publishChanges(reconcile.Go, func(c *change) bool { return approved[c] })
	return len(approved), nil
}

// release turns the held change at a path into an ordinary one, and returns it. A receive-only node drops it instead,
// and holds it again when it next scans the path.
func (r *Replica) release(path string) *change {
	c := r.at(path).held.change
	c.judged = true
	if r.leaveToUser(path); r.o.Mode != Receive {
		r.paths.setChange(path, c)
	}
	return c
}

// revert undoes held changes. It restores the synced versions, and moves the local files to the history.
func (r *Replica) revert(paths []string) (n int) {
	var which, anew []string
	for path, h := range r.paths.holds() {
		switch {
		case !selects(paths, path):
		case r.tree.Get(path).Live():
			which = append(which, path)
		case h.local(), h.ofCopy():
			anew = append(anew, path)
		}
	}
	n = r.dismissAll(anew) // first: they may be in a directory that becomes a file again
	slices.Sort(which)
	for _, path := range which {
		r.reinstate(path)
	}
	if len(which) > 0 {
		r.guard.Decided()
	}
	return n + len(which)
}

// selects reports whether path is at or below one of paths. An empty list selects all.
func selects(paths []string, path string) bool {
	return len(paths) == 0 || folder.Below(paths...)(path)
}

// Held implements control.Daemon.
func (r *Replica) Held(ctx context.Context) (out []control.Held, err error) {
	err = r.loop.Do(ctx, func() { out = r.heldList() })
	return out, err
}

// Approve implements control.Daemon.
func (r *Replica) Approve(ctx context.Context, paths []string) (n int, err error) {
	return loop.Call(ctx, r.loop, func() (int, error) { return r.approve(paths) })
}

// Revert implements control.Daemon.
func (r *Replica) Revert(ctx context.Context, paths []string) (n int, err error) {
	err = r.loop.Do(ctx, func() { n = r.revert(paths) })
	if err == nil && n > 0 && r.o.Reverted != nil {
		r.o.Reverted()
	}
	return n, err
}

// A receive-only node holds and reports each local change. A held change is in no tree, so the trees still become equal
// and no node waits for it. The user may revert it, and a peer's newer version replaces it, because a backup follows
// its original. In both cases the local file goes to the history. It stays held if that version changes nothing.

var errOnlyReceives = errors.New("this node is receive-only, and sends no changes: undo them with resonate held revert, or change that with resonate config set mode=both")

// staysHeld reports whether a change stays held until the user reverts it. Nothing waits for that.
func (h *heldChange) staysHeld() bool { return h != nil && h.kind == heldLocal && !h.reinstated }

// local reports whether a held change is one that was made on a node that only receives.
func (h *heldChange) local() bool { return h != nil && h.kind == heldLocal }

// holdLocal holds a change on a receive-only node.
func (r *Replica) holdLocal(c *change) {
	r.completeChange(c)
	h := r.at(c.path).held
	if h == nil {
		h = r.holdChange(c, heldLocal, time.Now())
		r.emitHeld(c.path)
		r.log.Debug("local change is held: this node is receive-only", "path", c.path)
	}
	h.note(c)
	r.resume(c.path) // a waiting version of a peer replaces it
}

// holdsAsFound reports whether a file is as it was when its change was held. Then it need not be read again.
func (r *Replica) holdsAsFound(path string, info beneath.Info, scan bool) bool {
	h := r.at(path).held
	return h.staysHeld() && h.attrs != nil && folder.SameDisk(h.disk, info) && !r.attributesStale(h.disk, info, !scan) && !evidence.TouchedSince(h.disk, info) &&
		(scan || !r.tick.ReadInTick(h.disk))
}

// holdsContent reports whether the held change at path is a file with the content of e, which then needs no fetch.
func (r *Replica) holdsContent(path string, e *merkle.Entry) bool {
	h := r.at(path).held
	if !h.local() || h.attrs == nil || h.attrs.Kind != merkle.File || e.Kind != merkle.File || h.attrs.Content != e.Content {
		return false
	}
	info, err := r.root.Lstat(path)
	return err == nil && folder.SameDisk(h.disk, info) && !evidence.TouchedSince(h.disk, info) && (h.keepBlocks || !r.tick.ReadInTick(h.disk))
}

// undoInWay undoes a local change where a peer's version needs a directory. It returns true if the version must wait.
func (r *Replica) undoInWay(dir string) bool {
	h := r.at(dir).held
	if !h.local() {
		return false
	}
	e, isDir := r.tree.Get(dir), r.folder.DiskAt(dir).Kind == merkle.Dir
	switch {
	case isDir && e.IsDir():
		return false
	case e.Live(): // a displaced file becomes a conflict copy, so it must be on disk
		r.reinstate(dir)
		return true
	case len(r.at(dir).incoming) > 0:
		return true
	case isDir:
		r.paths.setHeld(dir, nil)
		return false
	}
	return !r.dismiss(dir)
}

// dismissBelow dismisses the held new paths below a directory that is about to be replaced.
func (r *Replica) dismissBelow(path string) {
	if r.o.Mode != Receive {
		return
	}
	covers := folder.Below(path)
	var which []string
	for p, h := range r.paths.holds() {
		if h.local() && p != path && covers(p) && !r.tree.Get(p).Live() {
			which = append(which, p)
		}
	}
	r.dismissAll(which)
}

// dismissAll dismisses paths, children before parents, and returns how many are gone.
func (r *Replica) dismissAll(paths []string) (n int) {
	slices.SortFunc(paths, func(a, b string) int { return strings.Compare(b, a) })
	for _, path := range paths {
		if r.dismiss(path) {
			n++
		}
	}
	return n
}

// dismiss moves a held new file to the history, or removes a held new directory if it is empty. It reports success.
func (r *Replica) dismiss(path string) bool {
	err := r.inWritable(path, func() error {
		if r.folder.DiskAt(path).Kind == merkle.Dir {
			return r.root.RemoveDir("revert.rmdir", path)
		}
		return r.temps.Archive(path, path)
	})
	if folder.IgnoreMissing(err) != nil {
		r.log.Warn("the held local change is kept", "path", path, "cause", err)
		return false
	}
	r.paths.setHeld(path, nil)
	r.markChanged(path)
	r.problem(path, "", "")
	r.noteLeftShrank(path)
	r.resume(path)
	return true
}

// scanHeld finds the held paths that are gone. A full scan misses them, because they have no record.
func (r *Replica) scanHeld(dir string) {
	covers := folder.Below(dir)
	for path, h := range r.paths.holds() {
		if (h.staysHeld() || h.ofCopy()) && h.attrs != nil && covers(path) {
			if _, err := r.root.Lstat(path); folder.Absent(err) {
				r.scanPath(path, true)
			}
		}
	}
}
