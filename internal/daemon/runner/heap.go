package runner

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
)

// By default Go lets the heap double between two garbage collections. The tree of a million files is large and stays,
// so a first sync would need twice its memory. While a large heap grows, the daemon therefore collects earlier. That
// costs processor time, so the default applies again once the heap has stopped growing.
const (
	defaultPercent = 100      // of the live heap, as GOGC
	leastPercent   = 25       // the same
	leastGarbage   = 48 << 20 // bytes that are allowed in any case
	steadyAfter    = 32       // collections without growth
)

// A small heap that has just grown may use more of leastGarbage. A first sync would else collect every few megabytes.
const (
	busyHeap    = 6 << 20 // bytes; a daemon at rest with a small folder has less
	busyPercent = 400
	busyFor     = 3 // collections
)

// A pass gives all its memory back in a moment, and a user waits for it. So its small heap may use all of leastGarbage.
const passPercent = 1200 // at most

// The move of a large tree holds its old and its new names until all have seen it, which is more than their first sync
// held. Less garbage makes up for that.
const (
	moveGarbage = 16 << 20
	moveFor     = 128 // collections; more than it takes until its tombstones are dropped
)

// A heapPacer chooses how much garbage is allowed until the next collection. The zero value is ready.
type heapPacer struct {
	ofPass  bool
	most    uint64 // the live heap when it last grew, in bytes
	growing int    // for how many more collections it counts as growing
	moving  int    // for how many more collections a move counts as under way
}

// percent returns the GOGC for after a collection that has left live bytes.
func (p *heapPacer) percent(live uint64) int {
	percent := p.byGrowth(live)
	if p.moving == 0 {
		return percent
	}
	p.moving--
	return min(percent, int(max(100*moveGarbage/max(live, 1), leastPercent)))
}

// byGrowth is percent without a move.
func (p *heapPacer) byGrowth(live uint64) int {
	if live > p.most+p.most/32 {
		p.most, p.growing = live, steadyAfter
	}
	if p.ofPass && (live < leastGarbage || p.growing > 0) {
		p.growing = max(p.growing-1, 0)
		return int(min(max(100*leastGarbage/max(live, 1), leastPercent), passPercent))
	}
	if p.growing == 0 || live == 0 {
		return defaultPercent
	}
	most := uint64(defaultPercent)
	if p.growing--; p.growing >= steadyAfter-busyFor && live >= busyHeap {
		most = busyPercent
	}
	return int(min(max(100*leastGarbage/live, leastPercent), most))
}

// pacing is set while the process has a pacer.
var pacing atomic.Bool

// moveBegun is set from the start of a large move until the next collection.
var moveBegun atomic.Bool

// PaceHeap applies a heapPacer after each garbage collection, until ctx is done. It does nothing if GOGC is set, or if
// the process has a pacer already.
func PaceHeap(ctx context.Context, env func(string) string) { new(heapPacer).apply(ctx, env) }

func (p *heapPacer) apply(ctx context.Context, env func(string) string) {
	if env("GOGC") != "" || pacing.Swap(true) {
		return
	}
	context.AfterFunc(ctx, func() { pacing.Store(false) })
	if p.ofPass { // page faults would take a sixth of its time
		preferHugePages(2 * leastGarbage)
	}
	live, current := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}, defaultPercent
	var collected func(struct{})
	collected = func(struct{}) {
		metrics.Read(live)
		if moveBegun.Swap(false) {
			p.moving = moveFor
		}
		percent, ended := p.percent(live[0].Value.Uint64()), ctx.Err() != nil
		if ended {
			percent = defaultPercent
		}
		if percent != current {
			debug.SetGCPercent(percent)
			current = percent
		}
		if !ended {
			runtime.AddCleanup(new(*int), collected, struct{}{}) // the next collection frees that object
		}
	}
	collected(struct{}{})
}
