package replica

import (
	"cmp"
	"maps"
	"time"

	"resonate/internal/engine/safety/hold"
	"resonate/internal/folder/index"
	"resonate/merkle"
)

// A held burst shrinks when its files return or become ignored, as when node_modules is deleted and installed again.
// The few changes that are left should not need approval. So this file remembers the size of each held burst, and
// releases the rest when that is small in comparison. A user's partial approval or revert is no shrinking: the rest
// then counts as a whole burst. approvals_burst.go detects bursts.

// shrinkPause is the time from the last decrease in the number of held changes until the rest of a burst is checked for
// whether it still needs approval.
const shrinkPause = 3 * time.Second

// heldBursts tracks the sizes of the bursts of deletions and rewrites that await approval, so that the rest of a burst
// can be published once most of its files are back or ignored.
type heldBursts struct {
	// sizes has the original size of each held burst.
	sizes hold.Sizes
	// holds is how many changes were held in the last turn, for any reason.
	holds int
	// judgeAt is when the bursts are judged again, or zero if none has shrunk.
	judgeAt time.Time
}

// burstSizes counts the synced files in each held burst. That includes the last run's holds that the scan has not
// reached yet.
func (av *approvals) burstSizes() hold.Sizes {
	sizes := make(hold.Sizes)
	for _, flag := range []pathFlag{onHold, onHoldBefore} {
		for path, p := range av.paths.with(flag) {
			h, e := cmp.Or(p.held.why(), p.heldBefore), av.tree.Get(path)
			if h.Reason == index.HeldBurst && !h.Reverting && e.Live() && e.Kind != merkle.Dir {
				sizes[h.Since]++
			}
		}
	}
	return sizes
}

// measureBursts records the current size of each held burst as the size from which its shrinking is measured. It is
// called at the start, and after a user's decision.
func (av *approvals) measureBursts() { av.bursts.sizes = av.burstSizes() }

// noteBurst records the size of a newly held burst, and keeps the original sizes of the older ones.
func (av *approvals) noteBurst() {
	before := av.bursts.sizes
	av.measureBursts()
	maps.Copy(av.bursts.sizes, before)
}

// judgeShrunkBursts releases the remaining changes of each burst that has shrunk so far that it no longer counts as
// one.
func (av *approvals) judgeShrunkBursts(now time.Time) {
	b, holds := &av.bursts, av.paths.count(onHold)+av.paths.count(onHoldBefore)
	starting := !av.catalog.Scanned() || av.review.Open() || av.paths.count(onHoldBefore) > 0
	if starting { // judge without delay after the start, because a pass ends soon
		b.judgeAt = now
	} else if holds < b.holds && (b.judgeAt.IsZero() || b.judgeAt.After(now)) {
		b.judgeAt = now.Add(shrinkPause)
	}
	if b.holds = holds; len(b.sizes) == 0 {
		b.judgeAt = time.Time{}
	}
	if starting || b.judgeAt.IsZero() {
		return
	}
	if wait := b.judgeAt.Sub(now); wait > 0 {
		av.loop.WakeIn(wait)
		return
	}
	b.judgeAt = time.Time{}
	sent, sentLeft := av.sent.List.CountHeld(func(path string) bool { return !av.tree.Get(path).Live() })
	ended, chosen := b.sizes.Ended(av.burstSizes(), sent, sentLeft, av.guard.Burst), make(map[string]bool)
	if len(ended) == 0 {
		return
	}
	for path, h := range av.paths.holds() {
		// A hold without a size was added later, along with its directory or database. It is released too, and
		// holdUnits holds it again if that is still needed.
		_, isCounted := b.sizes[h.Since]
		if h.Reason == index.HeldBurst && !h.Reverting && (ended[h.Since] || !isCounted) {
			chosen[path] = true
		}
	}
	if av.checkJournals(chosen) != nil {
		return
	}
	for path := range chosen {
		c := av.release(path)
		c.burstChecked, c.old = false, true // the guard judges it with the other changes
	}
	maps.DeleteFunc(b.sizes, func(since int64, _ int) bool { return ended[since] })
	av.holdUnits()
	av.loop.WakeIn(0)
}
