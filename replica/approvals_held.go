package replica

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"resonate/control"
	"resonate/folder"
	"resonate/index"
	"resonate/internal/files/unit"
	"resonate/merkle"
	"resonate/replica/internal/core/safety/hold"
)

// A burst of deletions and rewrites is held for approval. A change that is being undone is held until it is replaced.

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

// isBack reports whether the user has restored the synced version of a file that a burst deleted or rewrote.
func (r *Replica) isBack(h *heldChange, c *change) bool {
	mine := r.tree.Get(c.path)
	return (h.ofBurst() || h.ofCopy()) && c.attrs != nil && mine.Live() && c.attrs.Kind == mine.Kind && !r.isDestructive(c)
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

// heldList returns what is held, for the user.
func (r *Replica) heldList() []control.Held {
	out := make([]control.Held, 0, r.paths.count(onHold))
	for _, h := range r.paths.holds() {
		out = append(out, r.describe(h))
	}
	slices.SortFunc(out, func(a, b control.Held) int { return strings.Compare(a.Path, b.Path) })
	return out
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

// undoesToo handles a path that has changed again while an earlier change is being undone. It returns false if c has
// new content to keep. If the path was empty or held debris, c then counts as concurrent with the synced version.
func (r *Replica) undoesToo(h *heldChange, c *change) bool {
	if !r.holdsNew(c) || h.attrs != nil && merkle.SameContent(&merkle.Entry{Attributes: *h.attrs}, &merkle.Entry{Attributes: *c.attrs}) {
		h.note(c)
		r.markChanged(c.path) // the index has its fingerprint
		r.resume(c.path)
		return true
	}
	r.leaveToUser(c.path)
	if _, role := r.heldUnits.Of(c.path); role == unit.Journal && h.ofCopy() { // it has to hold back the database that will be written from it
		r.holdChange(c, hold.New(h.Reason, h.Began()))
		return true
	}
	if h.attrs == nil || h.Reason == index.HeldDebris || h.ofCopy() {
		r.dropDisk(c.path)
	}
	return false
}

// leaveToUser ends the hold on a path that a user has written to, and cancels restoring its synced version.
func (r *Replica) leaveToUser(path string) {
	r.dropHold(path)
	r.withdraw(path)
	r.catalog.EnsureRecord(path).Acquit()
	r.markChanged(path)
}
