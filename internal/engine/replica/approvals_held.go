package replica

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/safety/hold"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// A burst of deletions and rewrites is held for approval. A change that is being undone is held until it is replaced.

// holdChange holds a change instead of publishing it. A hold without a time begins now.
func (av *approvals) holdChange(c *change, why hold.Hold) *heldChange {
	why.Since = cmp.Or(why.Since, time.Now().UnixNano())
	h := &heldChange{Hold: why, file: av.isDestructive(c)}
	h.note(c)
	av.paths.setChange(c.path, nil)
	av.paths.setHeld(c.path, h)
	av.heldUnits.Note(c.path, why)
	av.markChanged(c.path)
	return h
}

// isBack reports whether the user has restored the synced version of a file that a burst deleted or rewrote.
func (av *approvals) isBack(h *heldChange, c *change) bool {
	mine := av.tree.Get(c.path)
	return (h.ofBurst() || h.ofCopy()) && c.attrs != nil && mine.Live() && c.attrs.Kind == mine.Kind && !av.isDestructive(c)
}

// beginHold holds a change, and starts to undo it if the hold says so.
func (av *approvals) beginHold(c *change, why hold.Hold) {
	if av.o.Mode == Receive && !why.Reverting {
		av.holdLocal(c, why)
		return
	}
	h := av.holdChange(c, why)
	h.Reverting = false
	if isNew := why.Since == 0; isNew && why.Is(hold.OtherDisk) && h.file {
		av.heldForDisk, av.diskReason = av.heldForDisk+1, why.Reason
	}
	if why.Is(hold.Damage) {
		av.catalog.EnsureRecord(c.path).Suspect = true
		av.emitHeld(c.path)
	}
	if why.Reverting {
		av.undo([]string{c.path})
	}
}

// reportHeld logs and announces that so many files have been held, and need the user.
func (av *approvals) reportHeld(why hold.Hold, files int) {
	av.audit.Emit(control.Event{Kind: control.EventHeld, Count: uint64(files), Cause: why.Cause()})
	av.log.Warn(why.Cause()+": held, not sent to any peer",
		"files", files, "remedy", "review them with resonate held, then run resonate held approve or resonate held revert")
}

// heldList returns what is held, for the user.
func (av *approvals) heldList() []control.Held {
	out := make([]control.Held, 0, av.paths.count(onHold))
	_, sent := av.sent.List.CountHeld(func(path string) bool { return !av.tree.Get(path).Live() })
	for _, h := range av.paths.holds() {
		item := av.describe(h)
		if h.ofBurst() {
			item.Sent = sent
		}
		out = append(out, item)
	}
	out = append(out, av.describeDue()...)
	slices.SortFunc(out, func(a, b control.Held) int { return strings.Compare(a.Path, b.Path) })
	return out
}

// choose returns the held paths at and below the given ones, with the rest of their units. Without paths it returns all
// that need not be named.
func (av *approvals) choose(paths []string) map[string]bool {
	chosen, covers := make(map[string]bool), folder.Below(paths...)
	for path, h := range av.paths.holds() {
		if len(paths) == 0 && !h.NeedsPath() || len(paths) > 0 && covers(path) {
			chosen[path] = true
		}
	}
	av.heldUnits.Complete(chosen, av.paths.sorted(onHold))
	return chosen
}

// release turns the held change at a path into an ordinary one, and returns it. A receive-only node drops it instead,
// and holds it again when it next scans the path.
func (av *approvals) release(path string) *change {
	c := av.at(path).held.change
	c.burstChecked = true
	av.leaveToUser(path)
	switch rules := av.triage(); {
	case av.o.Mode == Receive:
	case c.attrs != nil && av.catalog.Clash(path) != "":
		av.reportClash(path)
	case rules.TakesName(av.forTriage(c)):
		av.giveUpName(c)
	default:
		av.paths.setChange(path, c)
	}
	return c
}

// revert undoes the held changes at and below the given paths, or all.
func (av *approvals) revert(paths []string) int {
	if len(paths) == 0 {
		paths = []string{""}
	}
	chosen := slices.Sorted(maps.Keys(av.choose(paths)))
	ofBurst, rewrites := av.burstAmong(chosen)
	deletions := slices.ContainsFunc(chosen, av.isBurstDeletion)
	n := av.undo(chosen)
	n += av.revertSent(paths, ofBurst && !av.holdsBurst(), rewrites)
	if deletions && !av.paths.any(onHold, av.isBurstDeletion) { // an edit that stays held must not keep the sent files deleted
		sent, err := av.sent.List.RevertDeletions()
		av.checkSaved(err)
		n += sent
	}
	if n > 0 {
		av.guard.Decided()
		av.measureBursts()
		_ = av.catalog.WriteAhead() // so that a kill does not cancel it
	}
	return n
}

// undo restores the synced versions of held paths, which are sorted, and moves the local files to the history.
func (av *approvals) undo(paths []string) (n int) {
	var synced, created []string
	for _, path := range paths {
		if av.tree.Get(path).Live() && !av.catalog.IsLeftOut(path) {
			synced = append(synced, path)
		} else if !av.at(path).held.Reverting {
			created = append(created, path)
		}
	}
	n = av.applier.dismissAll(created) // first: they may be in a directory that becomes a file again
	for _, path := range synced {
		av.backlog.reinstate(path)
	}
	return n + len(synced)
}

// undoesToo handles a path that has changed again while an earlier change is being undone. It returns false if c has
// new content to keep. If the path was empty or held crash remnants, c then counts as concurrent with the synced
// version.
func (av *approvals) undoesToo(h *heldChange, c *change) bool {
	if !av.holdsNew(c) || h.attrs != nil && merkle.SameContent(&merkle.Entry{Attributes: *h.attrs}, &merkle.Entry{Attributes: *c.attrs}) {
		h.note(c)
		av.markChanged(c.path) // the index has its fingerprint
		av.resume(c.path)
		return true
	}
	av.leaveToUser(c.path)
	if _, role := av.heldUnits.Of(c.path); role == appfiles.Journal && h.ofCopy() { // it has to hold back the database that will be written from it
		av.holdChange(c, hold.New(h.Reason, h.Began()))
		return true
	}
	if h.attrs == nil || h.Reason == index.HeldCrashRemnant || h.ofCopy() {
		av.dropDisk(c.path)
	}
	return false
}

// leaveToUser ends the hold on a path that a user has written to, and cancels restoring its synced version.
func (av *approvals) leaveToUser(path string) {
	av.dropHold(path)
	av.backlog.withdraw(path)
	av.catalog.EnsureRecord(path).ClearSuspect()
	av.markChanged(path)
}
