package inuse

import (
	"sync"
	"sync/atomic"

	"resonate/pkg/fs/safefs"
)

// A ParallelCheck shares the checks of many files between two processors. Its owner checks them from the first on, and
// a worker from the last, until they meet.
type ParallelCheck struct {
	root    *safefs.Root
	paths   []string
	closed  []atomic.Pointer[safefs.Info]
	reached atomic.Int64 // by the owner
	worker  sync.WaitGroup
}

// CheckAhead starts the worker for some paths. It skips empty ones. The caller must call Stop.
func CheckAhead(root *safefs.Root, paths []string) *ParallelCheck {
	a := &ParallelCheck{root: root, paths: paths, closed: make([]atomic.Pointer[safefs.Info], len(paths))}
	a.worker.Go(func() {
		for i := len(paths) - 1; int64(i) > a.reached.Load(); i-- {
			a.closed[i].Store(a.check(i))
		}
	})
	return a
}

// Closed returns the stat of file i if no program is seen to have it open for writing. It returns nil if one has, or
// if the file cannot be opened.
func (a *ParallelCheck) Closed(i int) *safefs.Info {
	a.reached.Store(int64(i))
	if info := a.closed[i].Load(); info != nil {
		return info
	}
	return a.check(i)
}

func (a *ParallelCheck) check(i int) *safefs.Info {
	if a.paths[i] == "" {
		return nil
	}
	f, err := a.root.Open(a.paths[i])
	if err != nil {
		return nil
	}
	defer f.Close()
	if a.root.BusyWritingTo(f) {
		return nil
	}
	info := f.Opened()
	if a.root.Seen != nil { // as in Lstat
		info = a.root.Seen(info)
	}
	return &info
}

// Stop ends the worker.
func (a *ParallelCheck) Stop() {
	a.reached.Store(int64(len(a.paths)))
	a.worker.Wait()
}
