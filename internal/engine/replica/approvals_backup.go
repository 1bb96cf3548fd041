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

// This file keeps a restored backup from rolling back the other machines. The folder and the index each store a
// generation number. If one of them has an older number than expected, package backupguard records a mismatch, and
// local changes are then judged as possible old copies: outdated files that the backup has brought back. This file
// decides when the generation is checked, and when the mismatch ends. approvals.go explains holds.

// generationCheck records when the folder's generation number, which reveals a restored backup, was last checked, so
// that watchForRestore reads it at most once in a turn.
type generationCheck struct {
	inThisTurn bool
	at         time.Time
}

// generationInterval is how often the folder's generation number is checked for a restored backup while nothing
// changes, if the loop is awake.
const generationInterval = markerInterval / 2

// watchForRestore runs before the change c is judged. It checks the folder's generation number for a restored backup,
// and shows c to backupguard, because a restore tool may replace users' files before it reaches the generation file.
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

// checkGeneration checks whether the folder has got an older generation number, which means that a backup was restored.
// If so, it judges the accepted but unpublished changes again, because they may have come from the backup too.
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

// checkForRestoredBackup runs once in each turn, after publishing. It expires backupguard's timeouts, checks the
// folder's generation number when that is due, and continues the handling of a backup that was detected.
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

// settleMismatch advances the check for a restored backup. A mismatch is the recorded finding that the folder or the
// index is older than expected. settleMismatch marks its scan as finished once all files are hashed, and clears it once
// none of its changes is held back. If the index is older than the folder, it first waits until a peer has the same
// tree, because only then is it known which files the peers have newer versions of.
func (av *approvals) settleMismatch() {
	switch m := &av.backups.Mismatch; {
	case m.Kind == 0 || av.backups.Restoring() || av.backlog.busy(scanning|reconcile.Hashing):
		return
	case m.Kind == index.OldState && av.equalToAny():
		av.decideOldStateChanges()
		*m = index.Mismatch{Kind: index.Together} // this lasts until the user has decided the held deletions
	case m.Kind == index.OldState:
		return
	case !m.Scanned:
		m.Scanned = true
		n := 0 // the reasons HeldGoneBack and HeldOutdated are reported where they are found
		for _, h := range av.paths.holds() {
			if h.ofCopy() && !h.Reverting && h.Reason != index.HeldGoneBack && h.Reason != index.HeldOutdated {
				n++
			}
		}
		if n > 0 {
			av.reportHeld(hold.Hold{Reason: index.HeldOldCopy}, n)
		}
	case av.paths.any(onHold, func(path string) bool { return av.at(path).held.ofCopy() }):
		return
	default:
		av.backups.End()
	}
	av.catalog.CommitLater()
	av.loop.WakeIn(0)
}

// decideOldStateChanges decides the changes that were held because the index is older than the folder. A peer now has
// the same tree, so no newer version is coming for them. Existing files are released for publishing. Missing files need
// approval, because the old index may not know that they were unselected, ignored or evicted.
func (av *approvals) decideOldStateChanges() {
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
