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

// This file has the transitions of a held change: holding, releasing and undoing it. approvals.go explains the states,
// and ledger_held.go has the type.

// holdChange makes c the held change of its path, so that it is not published. If why has no start time, the hold
// begins now.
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

// isBack reports whether c puts back the synced content of a path whose change h is held as part of a burst, or as an
// outdated file from a backup. The hold is then no longer needed.
func (av *approvals) isBack(h *heldChange, c *change) bool {
	mine := av.tree.Get(c.path)
	return (h.ofBurst() || h.ofCopy()) && c.attrs != nil && mine.Live() && c.attrs.Kind == mine.Kind && !av.isDestructive(c)
}

// beginHold keeps the change c from being published, for the reason that package triage has found. If why.Reverting is
// set, it also starts to undo c.
func (av *approvals) beginHold(c *change, why hold.Hold) {
	if av.o.Mode == Receive && !why.Reverting {
		av.holdLocal(c, why)
		return
	}
	h := av.holdChange(c, why)
	// undo skips a change that is already marked as reverting, so the flag is left for undo to set.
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

// reportHeld logs a warning and sends an event, saying that a number of files are held and need the user's decision.
func (av *approvals) reportHeld(why hold.Hold, files int) {
	av.audit.Emit(control.Event{Kind: control.EventHeld, Count: uint64(files), Cause: why.Cause()})
	av.log.Warn(why.Cause()+": held, not sent to any peer",
		"files", files, "remedy", "review them with resonate held, then run resonate held approve or resonate held revert")
}

// heldList returns the list that resonate held shows, sorted by path. It includes the published changes of a burst that
// are being reverted.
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

// choose returns the held paths that an approval or revert of paths covers: those at and below them, and the other held
// files of their repositories and databases. Without paths it returns all held paths, except those for which
// hold.Hold.NeedsPath is true.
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

// release queues the change that was held back at path for publishing, and returns it. There are three
// exceptions. A receive-only node drops the change, and holds it again at the next scan. A path that clashes with an
// unselected repository or database is reported. A file that has the name of an unselected version becomes a conflict
// copy.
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

// revert undoes the held changes at and below paths, or all of them if paths is empty. It also undoes the part of their
// burst that was already published, and returns the number of changes.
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
		av.logIfUnsaved(err)
		n += sent
	}
	if n > 0 {
		av.guard.Decided()
		av.measureBursts()
		_ = av.catalog.WriteAhead() // so that a kill does not cancel it
	}
	return n
}

// undo starts to restore the synced versions of held paths, which must be sorted, and returns how many it has handled.
// A local file without a synced version moves to the history at once, and any other when its synced version replaces
// it.
func (av *approvals) undo(paths []string) (n int) {
	var synced, created []string
	for _, path := range paths {
		if av.tree.Get(path).Live() && !av.catalog.IsLeftOut(path) {
			synced = append(synced, path)
		} else if !av.at(path).held.Reverting {
			created = append(created, path)
		}
	}
	n = av.applier.dismissAll(created) // these go first: their directory may have to become a file again
	for _, path := range synced {
		av.backlog.reinstate(path)
	}
	return n + len(synced)
}

// staysHeldDuringUndo handles a new change c at a path whose held change h is being undone. It returns true if c stays
// held, which is usually because it has no new content and is undone too. Otherwise it cancels the undo, and c is
// judged like any other change.
func (av *approvals) staysHeldDuringUndo(h *heldChange, c *change) bool {
	if !av.holdsNew(c) || h.attrs != nil && merkle.SameContent(&merkle.Entry{Attributes: *h.attrs}, &merkle.Entry{Attributes: *c.attrs}) {
		h.note(c)
		av.markChanged(c.path) // the index stores a fingerprint of the change that is being undone
		av.resume(c.path)
		return true
	}
	av.leaveToUser(c.path)
	if _, role := av.heldUnits.Of(c.path); role == appfiles.Journal && h.ofCopy() { // a held journal also holds its database
		av.holdChange(c, hold.New(h.Reason, h.Began()))
		return true
	}
	// The user has written c without seeing the synced version. Without its record, c counts as concurrent with that
	// version, so both are kept.
	if h.attrs == nil || h.Reason == index.HeldCrashRemnant || h.ofCopy() {
		av.dropDisk(c.path)
	}
	return false
}

// leaveToUser forgets that the change at path is held back, and leaves the local file as it is: it cancels any restore
// of the synced version, and the file no longer counts as damaged.
func (av *approvals) leaveToUser(path string) {
	av.dropHold(path)
	av.backlog.withdraw(path)
	av.catalog.EnsureRecord(path).ClearSuspect()
	av.markChanged(path)
}
