package inuse

import (
	"sync"
	"sync/atomic"

	"resonate/beneath"
)

// An Ahead shares the checks of many files between two processors. Its owner checks them from the first on, and a
// worker from the last, until they meet.
type Ahead struct {
	noWriter []atomic.Bool
	reached  atomic.Int64 // by the owner
	worker   sync.WaitGroup
}

// CheckAhead starts the worker for some paths. It skips empty ones. The caller must call Stop.
func CheckAhead(root *beneath.Root, paths []string) *Ahead {
	a := &Ahead{noWriter: make([]atomic.Bool, len(paths))}
	a.worker.Go(func() {
		for i := len(paths) - 1; int64(i) > a.reached.Load(); i-- {
			if paths[i] != "" {
				busy, err := root.BusyWriting(paths[i])
				a.noWriter[i].Store(!busy && err == nil)
			}
		}
	})
	return a
}

// HasNoWriter reports whether the worker has found that no program has file i open for writing.
func (a *Ahead) HasNoWriter(i int) bool {
	a.reached.Store(int64(i))
	return a.noWriter[i].Load()
}

// Stop ends the worker.
func (a *Ahead) Stop() {
	a.reached.Store(int64(len(a.noWriter)))
	a.worker.Wait()
}
