package replica

import (
	"maps"
	"slices"
	"time"

	"resonate/index"
	"resonate/reconcile"
	"resonate/replica/internal/core/safety/hold"
)

// This file acts on the changes that a scan finds after a backup was restored: see package oldfolder.

// generationCheck says when the folder's generation was last checked.
type generationCheck struct {
	inThisTurn bool
	at         time.Time
}

// generationInterval is how often the generation is checked while nothing changes, if the loop is awake.
const generationInterval = markerInterval / 2

// watchForRestore looks for signs that a backup is being restored, before a change is judged.
func (r *Replica) watchForRestore(c *change) {
	if !r.catalog.Scanned() {
		return
	}
	now := time.Now()
	if !r.generationChecked.inThisTurn {
		r.checkGeneration(now)
	}
	if !c.scan && !c.judged && r.renames.PairTo(c.path) == nil {
		r.backups.NoteChange(c.path, c.attrs, c.disk, now)
	}
}

// checkGeneration checks whether the folder's generation has gone back. If so, it judges the waiting changes again.
func (r *Replica) checkGeneration(now time.Time) {
	r.generationChecked = generationCheck{inThisTurn: true, at: now}
	if !r.backups.NoticeRestore(now) {
		return
	}
	r.catalog.CommitSoon()
	for _, c := range slices.SortedFunc(maps.Values(maps.Collect(r.paths.changes())), publishOrder) {
		if !c.fresh && c.provisional == nil {
			r.withhold(c)
		}
	}
}

// tendBackups does the timed work. It runs after the changes of a turn were published.
func (r *Replica) tendBackups(now time.Time) {
	r.backups.NoteSynced()
	wait, waits := r.backups.Expire(now)
	if waits {
		r.loop.WakeIn(wait)
	}
	if waits || now.Sub(r.generationChecked.at) >= generationInterval {
		r.checkGeneration(now)
	}
	r.generationChecked.inThisTurn = false
	r.settleMismatch()
	if r.catalog.Scanned() && !r.judgesBackup() {
		r.backups.DropWithdrawn()
	}
}

// settleMismatch ends the judging when all files are read, and the mismatch when nothing of it is held any more.
func (r *Replica) settleMismatch() {
	switch m := &r.backups.Mismatch; {
	case m.Kind == 0 || r.backups.Restoring() || r.busy(scanning|reconcile.Hashing):
		return
	case m.Kind == index.OldState && r.equalToAny():
		r.decideForgotten()
		*m = index.Mismatch{Kind: index.Together} // until the deletions that it has held are decided
	case m.Kind == index.OldState:
		return
	case !m.Scanned:
		m.Scanned = true
		r.reportOldCopy()
	case r.paths.any(onHold, func(path string) bool { return r.at(path).held.ofCopy() }):
		return
	default:
		r.backups.End()
	}
	r.catalog.CommitLater()
	r.loop.WakeIn(0)
}

// decideForgotten sends the files of which a peer with the same tree has announced no newer version. It leaves the
// missing ones to the user: the state may have forgotten that they were unselected, ignored or evicted.
func (r *Replica) decideForgotten() {
	for path, h := range r.paths.holds() {
		switch {
		case !h.awaitsPeer():
		case h.attrs == nil:
			r.holdChange(h.change, hold.New(index.HeldOldCopy, h.Began()))
		default:
			r.release(path).old = true
		}
	}
}

// reportOldCopy logs how many changes need a decision.
func (r *Replica) reportOldCopy() {
	n := 0
	for _, h := range r.paths.holds() {
		if h.ofCopy() && !h.Reverting && h.Reason != index.HeldGoneBack {
			n++
		}
	}
	if n > 0 {
		r.reportHeld(hold.Hold{Reason: index.HeldOldCopy}, n)
	}
}
