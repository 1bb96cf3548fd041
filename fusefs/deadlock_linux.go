//go:build !386 && !arm

package fusefs

import (
	"context"
	"maps"
	"time"

	"golang.org/x/sys/unix"
)

// This file connects a blocking fcntl lock to the cluster's deadlock detection, which locking/deadlock.go describes.
// Deadlocks within one machine are detected in locks_linux.go.

// deadlockCheckAfter is how long a program waits for another machine until the cluster looks for a deadlock.
const deadlockCheckAfter = 500 * time.Millisecond

// A lockWait is the wait of an owner for the cluster's lock of a file.
type lockWait struct {
	n   *node
	who owner
}

// begin calls beginLock, and fails with EDEADLK if programs on several machines wait for each other. As on a local
// disk, deadlocks are detected only for fcntl, and not for flock.
func (w lockWait) begin(ctx context.Context, guaranteed bool, c Claim) (*writeState, error) {
	detector, ok := w.n.m.o.Folder.(DeadlockDetector)
	if !ok || w.who.whole || !w.n.m.lockers.any.Load() {
		return w.n.beginLock(ctx, guaranteed, c)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	ended := make(chan struct{})
	timer := time.AfterFunc(deadlockCheckAfter, func() {
		defer close(ended)
		if detector.AwaitDeadlock(ctx, w.describe) {
			cancel(unix.EDEADLK)
		}
	})
	locked, err := w.n.beginLock(ctx, guaranteed, c)
	if cancel(nil); !timer.Stop() {
		<-ended
	}
	if err != nil && context.Cause(ctx) == unix.EDEADLK {
		err = unix.EDEADLK
	}
	return locked, err
}

// describe returns the path that w waits for, and the paths that stay locked until the wait ends. Those are locked by
// the owner of w, or by a local owner that waits for it.
func (w lockWait) describe() (wants string, keeps []string) {
	m := w.n.m
	wants, err := w.n.path()
	if err != nil {
		return "", nil
	}
	m.mu.Lock()
	waiting := maps.Clone(m.waiting)
	m.mu.Unlock()
	isStuck := func(l rangeLock) bool { return waiting.formsCycle(w.who, l.owner) }
	for _, locked := range m.lockers.all() {
		if _, path := locked.held(); path != "" && locked.n.hasLock(isStuck) {
			keeps = append(keeps, path)
		}
	}
	return wants, keeps
}
