package replica

import (
	"cmp"
	"maps"
	"time"

	"resonate/internal/engine/safety/hold"
	"resonate/internal/folder/index"
	"resonate/merkle"
)

// A held burst shrinks when its files return or become ignored, as when packages are installed again. It is then judged
// again. What a user leaves of it, by approving or reverting a part, counts as a whole burst.

// shrinkPause is how long no hold must have ended before the rest is judged.
const shrinkPause = 3 * time.Second

// heldBursts is what approvals knows of the held bursts.
type heldBursts struct {
	sizes   hold.Sizes // before they shrank
	holds   int        // of all kinds, in the last turn
	judgeAt time.Time  // zero: nothing has shrunk
}

// burstSizes counts the synced files that are held as a burst, also by the last run.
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

// measureBursts takes the held changes for whole bursts: at the start, and after a user's decision.
func (av *approvals) measureBursts() { av.bursts.sizes = av.burstSizes() }

// noteBurst adds the holds that have just begun to the sizes.
func (av *approvals) noteBurst() {
	before := av.bursts.sizes
	av.measureBursts()
	maps.Copy(av.bursts.sizes, before)
}

// judgeShrunkBursts releases what is left of the bursts that are none any more.
func (av *approvals) judgeShrunkBursts(now time.Time) {
	b, holds := &av.bursts, av.paths.count(onHold)+av.paths.count(onHoldBefore)
	starting := !av.catalog.Scanned() || av.review.Open() || av.paths.count(onHoldBefore) > 0
	if starting { // a pass ends soon after that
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
		_, isCounted := b.sizes[h.Since] // else it was held later with its directory or database, and is again if need be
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
