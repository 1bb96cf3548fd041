package replica

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"resonate/control"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/safety/hold"
	"resonate/replica/internal/core/safety/triage"
	"resonate/replica/internal/core/state/loop"
)

// A burst of deletions and rewrites is held for approval. A change that is being undone is held until it is replaced.

// A heldChange is a change that needs approval, or is being undone.
type heldChange struct {
	*change
	hold.Hold
	file bool // a file was deleted or rewritten: directories that went with it do not count
}

// holdChange holds a change instead of publishing it. A hold without a time begins now.
func (r *Replica) holdChange(c *change, why hold.Hold) *heldChange {
	why.Since = cmp.Or(why.Since, time.Now().UnixNano())
	h := &heldChange{Hold: why, file: r.isDestructive(c)}
	h.note(c)
	r.paths.setChange(c.path, nil)
	r.paths.setHeld(c.path, h)
	r.heldUnits.Note(c.path, why)
	r.markChanged(c.path)
	return h
}

// note stores the latest change of a held path.
func (h *heldChange) note(c *change) {
	c.data = nil // it is not sent, and many changes may be held for long
	h.change = c
}

// why returns the hold, or the zero Hold if h is nil. The following methods accept nil, too.
func (h *heldChange) why() hold.Hold {
	if h == nil {
		return hold.Hold{}
	}
	return h.Hold
}

func (h *heldChange) fact() reconcile.Held { return h.why().Fact() }
func (h *heldChange) ofBurst() bool        { return h.why().Is(hold.Burst) && !h.Reverting }
func (h *heldChange) ofCopy() bool         { return h.why().Is(hold.OldCopy) }
func (h *heldChange) local() bool          { return h.why().Is(hold.Yields) }
func (h *heldChange) staysHeld() bool      { return h.fact() == reconcile.HeldLocal }
func (h *heldChange) awaitsPeer() bool     { return h.staysHeld() && h.Reason == index.HeldOldState }

// isBack reports whether the user has restored the synced version of a file that a burst deleted or rewrote.
func (r *Replica) isBack(h *heldChange, c *change) bool {
	mine := r.tree.Get(c.path)
	return (h.ofBurst() || h.ofCopy()) && c.attrs != nil && mine.Live() && c.attrs.Kind == mine.Kind && !r.isDestructive(c)
}

// triage returns the rules that judge local changes.
func (r *Replica) triage() triage.Rules {
	return triage.Rules{
		ReceiveOnly: r.o.Mode == Receive, Burst: r.guard.Burst,
		Catalog: r.catalog, Metadata: &r.metadata, Backups: r.backups, Units: &r.heldUnits,
	}
}

func (r *Replica) forTriage(c *change) triage.Change {
	return triage.Change{
		Path: c.path, Attrs: c.attrs, Disk: c.disk, Blocks: c.blocks, Cause: c.cause, Scan: c.scan, Judged: c.judged,
		Before: r.at(c.path).heldBefore, DirUnclear: r.at(dirOf(c.path)).held.ofCopy(),
	}
}

// withhold acts on the verdict of package triage, and reports whether that keeps a change from being published.
func (r *Replica) withhold(c *change) bool {
	r.watchForRestore(c)
	rules := r.triage()
	v := rules.Judge(r.forTriage(c))
	if p := r.at(c.path); p.is(onHoldBefore) || p.held.awaitsPeer() || v.Do == triage.Nothing {
		r.dropHold(c.path)
	}
	switch v.Do {
	case triage.Publish, triage.Nothing:
		r.acquit(c.path)
		return false
	case triage.Withhold:
		r.beginHold(c, v.Hold)
	case triage.Repair: // a record that differs from its entry gets the synced metadata again
		r.recordAsFound(c)
	case triage.Evict:
		r.dropDisk(c.path)
		r.markMissing(c.path) // if it is pinned, or is needed at once
	case triage.Record:
		r.recordAsDownloaded(c)
	case triage.Clash:
		r.reportClash(c.path)
	case triage.SetAside:
		r.giveUpName(c)
	}
	if v.Do == triage.Repair || v.Do == triage.Evict || v.Hold.Is(hold.OldCopy) {
		r.backups.NoteRestored(time.Now())
	}
	r.paths.setChange(c.path, nil)
	r.resume(c.path)
	return true
}

// beginHold holds a change, and starts to undo it if the hold says so.
func (r *Replica) beginHold(c *change, why hold.Hold) {
	if r.o.Mode == Receive && !why.Reverting {
		r.holdLocal(c, why)
		return
	}
	r.holdChange(c, why).Reverting = false
	if why.Is(hold.Damage) {
		r.catalog.EnsureRecord(c.path).Suspect = true
		r.emitHeld(c.path)
	}
	if why.Reverting {
		r.undo([]string{c.path})
	}
}

// reportHeld logs and announces that so many files have been held, and need the user.
func (r *Replica) reportHeld(why hold.Hold, files int) {
	r.audit.Emit(control.Event{Kind: control.EventHeld, Count: uint64(files), Cause: why.Cause()})
	r.log.Warn(why.Cause()+": held, not sent to any peer",
		"files", files, "remedy", "review them with resonate held, then run resonate held approve or resonate held revert")
}

// endHeld ends a hold when the synced version is back. It marks an undone path as reverted while others are held.
func (r *Replica) endHeld(path string) {
	why := r.at(path).held.why()
	undone := why.Is(hold.Burst) && why.Reverting
	r.dropHold(path)
	if r.paths.count(onHold) == 0 {
		r.paths.unmarkAll(reverted)
	} else if undone {
		r.paths.mark(path, reverted)
	}
}

// heldList returns what is held, for the user.
func (r *Replica) heldList() []control.Held {
	out := make([]control.Held, 0, r.paths.count(onHold))
	for _, h := range r.paths.holds() {
		out = append(out, r.describe(h))
	}
	slices.SortFunc(out, func(a, b control.Held) int { return strings.Compare(a.Path, b.Path) })
	return out
}

// describe returns a held change as the user sees it.
func (r *Replica) describe(h *heldChange) control.Held {
	effect := hold.Changed
	if h.attrs == nil {
		effect = hold.Deleted
	} else if !r.tree.Get(h.path).Live() {
		effect = hold.Created
	}
	return h.Describe(h.path, effect, r.o.Mode == Receive)
}

// choose returns the held paths at and below the given ones, with the rest of their units. Without paths it returns all
// that need not be named.
func (r *Replica) choose(paths []string) map[string]bool {
	chosen, covers := make(map[string]bool), folder.Below(paths...)
	for path, h := range r.paths.holds() {
		if len(paths) == 0 && !h.NeedsPath() || len(paths) > 0 && covers(path) {
			chosen[path] = true
		}
	}
	r.heldUnits.Complete(chosen, r.paths.sorted(onHold))
	return chosen
}

// approve publishes held changes: those at and below the given paths, or all that are not being reverted.
func (r *Replica) approve(paths []string) (n int, err error) {
	if r.o.Mode == Receive {
		return 0, errOnlyReceives
	}
	chosen := r.choose(paths)
	if err := r.checkJournals(chosen); err != nil {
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
	r.leaveToUser(path)
	switch rules := r.triage(); {
	case r.o.Mode == Receive:
	case c.attrs != nil && r.catalog.Clash(path) != "":
		r.reportClash(path)
	case rules.TakesName(r.forTriage(c)):
		r.giveUpName(c)
	default:
		r.paths.setChange(path, c)
	}
	return c
}

// revert undoes the held changes at and below the given paths, or all.
func (r *Replica) revert(paths []string) int {
	if len(paths) == 0 {
		paths = []string{""}
	}
	n := r.undo(slices.Sorted(maps.Keys(r.choose(paths))))
	if n > 0 {
		r.guard.Decided()
		_ = r.catalog.WriteAhead() // so that a kill does not cancel it
	}
	return n
}

// undo restores the synced versions of held paths, which are sorted, and moves the local files to the history.
func (r *Replica) undo(paths []string) (n int) {
	var synced, created []string
	for _, path := range paths {
		if r.tree.Get(path).Live() && !r.catalog.IsLeftOut(path) {
			synced = append(synced, path)
		} else if !r.at(path).held.Reverting {
			created = append(created, path)
		}
	}
	n = r.dismissAll(created) // first: they may be in a directory that becomes a file again
	for _, path := range synced {
		r.reinstate(path)
	}
	return n + len(synced)
}

// withHolds runs f in the loop, once the first scan has found the changes that the last run held.
func (r *Replica) withHolds(ctx context.Context, f func()) error {
	found := func() bool { return r.paths.count(onHoldBefore) == 0 || r.catalog.Scanned() && !r.review.Open() }
	if err := r.loop.AwaitEvery(ctx, loop.PollInterval, found); err != nil {
		return err
	}
	return r.loop.Do(ctx, f)
}

// Held implements control.Daemon.
func (r *Replica) Held(ctx context.Context) (out []control.Held, err error) {
	err = r.withHolds(ctx, func() { out = r.heldList() })
	return out, err
}

// Approve implements control.Daemon.
func (r *Replica) Approve(ctx context.Context, paths []string) (int, error) {
	var n int
	var refusal error
	if err := r.withHolds(ctx, func() { n, refusal = r.approve(paths) }); err != nil {
		return 0, err
	}
	return n, refusal
}

// Revert implements control.Daemon.
func (r *Replica) Revert(ctx context.Context, paths []string) (n int, err error) {
	err = r.withHolds(ctx, func() { n = r.revert(paths) })
	if err == nil && n > 0 && r.o.Reverted != nil {
		r.o.Reverted()
	}
	return n, err
}

// A receive-only node holds and reports each local change. A held change is in no tree, so the trees still become equal
// and no node waits for it. The user may revert it, and a peer's newer version replaces it, because a backup follows
// its original. In both cases the local file goes to the history. It stays held if that version changes nothing.

var errOnlyReceives = errors.New("this node is receive-only, and sends no changes: undo them with resonate held revert, or change that with resonate config set mode=both")

// holdLocal holds a change on a receive-only node.
func (r *Replica) holdLocal(c *change, why hold.Hold) {
	r.acquit(c.path)
	r.completeChange(c)
	switch h := r.at(c.path).held; {
	case h == nil:
		r.holdChange(c, why)
		r.emitHeld(c.path)
		r.log.Debug("local change is held: this node is receive-only", "path", c.path)
	case why.Is(hold.OldCopy) && !h.ofCopy():
		r.holdChange(c, why)
	default:
		h.note(c)
	}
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
		r.dropHold(dir)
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
	err := r.placer.InWritable(path, func() error {
		if r.folder.DiskAt(path).Kind == merkle.Dir {
			return r.placer.Direct.RemoveEmpty("revert.rmdir", path)
		}
		if err := r.probe().Check(path); err != nil {
			return err
		}
		return r.placer.Direct.ToHistory(path)
	})
	if folder.IgnoreMissing(err) != nil {
		r.log.Warn("the held local change is kept", "path", path, "cause", err)
		return false
	}
	r.dropHold(path)
	r.problem(path, "", "")
	r.noteLeftShrank(path)
	r.resume(path)
	return true
}
