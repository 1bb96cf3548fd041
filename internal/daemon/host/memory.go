package host

import (
	"context"
	"runtime/debug"
	"runtime/metrics"

	"resonate/pkg/timers"
)

// Go keeps as much garbage as live data. A replica gives that back after much work, but many small folders add up to a
// large heap without any of them doing much. So the host gives it back when all are at rest.

const (
	leastWaste = 1 << 20  // bytes that are not worth a collection
	mostAtRest = 32 << 20 // bytes that the periodic work of all folders may allocate between two measurements
)

// A heap is a measurement of this process's memory, in bytes.
type heap struct {
	allocated uint64 // since the start
	live      uint64 // after the last collection
	held      uint64 // live data, garbage, and free memory that the system has not got back
}

func measureHeap() heap {
	s := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/free:bytes"},
	}
	metrics.Read(s)
	return heap{s[0].Value.Uint64(), s[1].Value.Uint64(), s[2].Value.Uint64() + s[3].Value.Uint64()}
}

// isWasteful reports whether little was allocated since an earlier measurement, and much memory is held for nothing.
func (now heap) isWasteful(before heap) bool {
	atRest := now.allocated-before.allocated < max(min(now.live/2, mostAtRest), leastWaste)
	return atRest && now.held > now.live+max(now.live/5, leastWaste)
}

// trimHeap gives memory back whenever the heap is wasteful, until ctx is done.
func trimHeap(ctx context.Context) {
	for before := measureHeap(); timers.Sleep(ctx, timers.UntilTick(periodicInterval)) == nil; before = measureHeap() {
		if measureHeap().isWasteful(before) {
			debug.FreeOSMemory()
			debug.FreeOSMemory() // the second collection empties the sync.Pools, and shrinks the stacks further
		}
	}
}
