package server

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

// A heapPacer chooses how much garbage is allowed until the next collection. The zero value is ready.
type heapPacer struct {
	most    uint64 // the live heap when it last grew, in bytes
	growing int    // for how many more collections it counts as growing
}

// percent returns the GOGC for after a collection that has left live bytes.
func (p *heapPacer) percent(live uint64) int {
	if live > p.most+p.most/32 {
		p.most, p.growing = live, steadyAfter
	}
	if p.growing == 0 || live == 0 {
		return defaultPercent
	}
	p.growing--
	return int(min(max(100*leastGarbage/live, leastPercent), defaultPercent))
}

// pacing is set while the process has a pacer.
var pacing atomic.Bool

// PaceHeap applies a heapPacer after each garbage collection, until ctx is done. It does nothing if GOGC is set, or if
// the process has a pacer already.
func PaceHeap(ctx context.Context, env func(string) string) {
	if env("GOGC") != "" || pacing.Swap(true) {
		return
	}
	context.AfterFunc(ctx, func() { pacing.Store(false) })
	var pacer heapPacer
	live, current := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}, defaultPercent
	var collected func(struct{})
	collected = func(struct{}) {
		metrics.Read(live)
		percent, ended := pacer.percent(live[0].Value.Uint64()), ctx.Err() != nil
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
