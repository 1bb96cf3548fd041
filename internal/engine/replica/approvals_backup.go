package replica

import (
	"maps"
	"slices"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/safety/hold"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
)

// This file acts on the changes that a scan finds after a backup was restored: see package backupguard.

// generationCheck says when the folder's generation was last checked.
type generationCheck struct {
	inThisTurn bool
	at         time.Time
}

// generationInterval is how often the generation is checked while nothing changes, if the loop is awake.
const generationInterval = markerInterval / 2

// watchForRestore looks for signs that a backup is being restored, before a change is judged.
func (av *approvals) watchForRestore(c *change) {
	if !av.catalog.Scanned() {
		return
	}
	now := time.Now()
	if !av.generationChecked.inThisTurn {
		av.checkGeneration(now)
	}
	if c.trigger == changecheck.ByEvent && !c.burstChecked && av.renames.PairTo(c.path) == nil {
		av.backups.NoteChange(c.path, c.attrs, c.disk, now)
	}
}

// checkGeneration checks whether the folder's generation has gone back. If so, it judges the waiting changes again.
func (av *approvals) checkGeneration(now time.Time) {
	av.generationChecked = generationCheck{inThisTurn: true, at: now}
	if !av.backups.NoticeRestore(now) {
		return
	}
	av.catalog.CommitSoon()
	for _, c := range slices.SortedFunc(maps.Values(maps.Collect(av.paths.changes())), publishOrder) {
		if !c.fresh && c.provisional == nil {
			av.withhold(c)
		}
	}
}

// checkForRestoredBackup does the timed work. It runs after the changes of a turn were published.
func (av *approvals) checkForRestoredBackup(now time.Time) {
	av.backups.NoteSynced()
	wait, waits := av.backups.Expire(now)
	if waits {
		av.loop.WakeIn(wait)
	}
	due := now.Sub(av.generationChecked.at) >= generationInterval
	if due {
		av.generationChecked.at = now
	}
	if waits || due && av.hasChanged(&av.watches.generation, folder.GenerationPath) {
		av.checkGeneration(now)
	}
	av.generationChecked.inThisTurn = false
	av.settleMismatch()
	if av.catalog.Scanned() && !av.judgesBackup() {
		av.backups.DropWithdrawn()
	}
}

// settleMismatch ends the judging when all files are read, and the mismatch when nothing of it is held any more.
func (av *approvals) settleMismatch() {
	switch m := &av.backups.Mismatch; {
	case m.Kind == 0 || av.backups.Restoring() || av.backlog.busy(scanning|reconcile.Hashing):
		return
	case m.Kind == index.OldState && av.equalToAny():
		av.decideForgotten()
		*m = index.Mismatch{Kind: index.Together} // until the deletions that it has held are decided
	case m.Kind == index.OldState:
		return
	case !m.Scanned:
		m.Scanned = true
		av.reportOldCopy()
	case av.paths.any(onHold, func(path string) bool { return av.at(path).held.ofCopy() }):
		return
	default:
		av.backups.End()
	}
	av.catalog.CommitLater()
	av.loop.WakeIn(0)
}

// decideForgotten sends the files of which a peer with the same tree has announced no newer version. It leaves the
// missing ones to the user: the state may have forgotten that they were unselected, ignored or evicted.
func (av *approvals) decideForgotten() {
	for path, h := range av.paths.holds() {
		switch {
		case !h.awaitsPeer():
		case h.attrs == nil:
			av.holdChange(h.change, hold.New(index.HeldOldCopy, h.Began()))
		default:
			av.release(path).old = true
		}
	}
}

// reportOldCopy logs how many changes need a decision.
func (av *approvals) reportOldCopy() {
	n := 0
	for _, h := range av.paths.holds() {
		if h.ofCopy() && !h.Reverting && h.Reason != index.HeldGoneBack && h.Reason != index.HeldOutdated {
			n++
		}
	}
	if n > 0 {
		av.reportHeld(hold.Hold{Reason: index.HeldOldCopy}, n)
	}
}
