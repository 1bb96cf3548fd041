package replica

import (
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"
)

// A large sync leaves garbage, large empty tables, and block lists that the index has by now. A daemon is idle most of
// the time, so this file returns that memory to the operating system when the work is over.

// These constants decide when an idle replica returns the memory that a large sync has left unused.
const (
	// muchWork is the least value of ledger.worked after which memory is freed. In a large folder, a quarter of the
	// number of records is needed.
	muchWork = 4096
	// restDelay is how long the tree must have been unchanged before that.
	restDelay = 500 * time.Millisecond
)

// freeMemory compacts the replica's tables and starts a garbage collection, if much work was done since the last time
// and the replica is now idle.
func (r *Replica) freeMemory(now time.Time) {
	if r.worked < max(muchWork, r.catalog.RecordCount()/4) || r.catalog.DirtyCount() > 0 || r.catalog.Committing() || r.bases.Working() ||
		r.endsSoon() || r.backlog.busy(changing|announcing) {
		return
	}
	if wait := restDelay - now.Sub(r.sessions.LastChange); wait > 0 {
		r.loop.WakeIn(wait)
		return
	}
	r.worked = 0
	for dir := range r.paths.with(mtimeSet) {
		r.paths.setTimed(dir, nil)
	}
	r.paths.shrink()
	r.tree.Root() // a peer that connects need not wait for the hashes
	r.tree.Compact()
	r.catalog.Pack()
	r.bases.Shrink()
	r.sessions.Shrink()
	r.backlog.fetcher.Shrink()
	r.backlog.search.contents = contentCounts{}
	r.loop.Go(func() {
		r.index.Unmap()
		freeOSMemory()
	})
}

// freeing lets the replicas of one process share their forced collections, each of which covers the whole heap.
var freeing struct {
	sync.Mutex
	begun atomic.Int64
}

// freeOSMemory returns unused memory to the operating system. If another replica's collection has begun since the call,
// it relies on that one.
func freeOSMemory() {
	before := freeing.begun.Load()
	freeing.Lock()
	defer freeing.Unlock()
	if freeing.begun.CompareAndSwap(before, before+1) {
		debug.FreeOSMemory()
		debug.FreeOSMemory() // the second collection empties the sync.Pools
	}
}
