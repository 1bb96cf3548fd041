//go:build !386 && !arm

package fusefs

import (
	"context"
	"errors"
	"slices"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// A program's lock that has expired, as in a sleep, may be regained (see Section). Until that is decided, nothing is
// cut off. The calls that depend on the lock wait for the decision, and fail if it does not come.

// errLockExpired is the error of such a call.
var errLockExpired = error(causedError{unix.EIO, "the program's lock has expired, and no majority of the voters is reachable"})

// confirm returns nil if the program's lock is held, EIO if it was lost, and errLockExpired if that stays open.
func (w *writeState) confirm(ctx context.Context) error {
	state := w.state()
	if state == lockExpired {
		hold, _ := w.held()
		if r, ok := hold.(Section); ok {
			ctx, cancel := withLazyTimeout(ctx, absentWait)
			defer cancel()
			r.AwaitRegain(ctx)
		}
		state = w.state()
	}
	switch state {
	case lockLost:
		return errLockLost
	case lockExpired:
		return errLockExpired
	}
	return nil
}

// confirmLock is confirm for the lock that programs have on n, if there is one.
func (n *node) confirmLock(ctx context.Context) error {
	if n.lost.Load() {
		return errLockLost
	}
	if w := n.locks.claim.Load(); w != nil {
		return w.confirm(ctx)
	}
	return nil
}

// outlastsSilence reports whether a request that has ended with err is to be repeated: a download has failed in a
// silence, which is over, and the program still has its lock.
func (m *Mount) outlastsSilence(request *fuse.Context, err error) bool {
	if !errors.Is(err, errNotSupplied) {
		return false
	}
	ctx, cancel := withLazyTimeout(request, openTime)
	defer cancel()
	for _, w := range m.lockers.of(request.Pid) {
		hold, _ := w.held()
		if h, ok := hold.(Section); ok && hold.Guaranteed() {
			return h.OutlastSilence(ctx)
		}
	}
	return false
}

// isLostFor is isLost for a program that opens n. One that is to write the file takes it from another program's expired
// lock, so that work goes on while there is no majority.
func (n *node) isLostFor(request *fuse.Context, writes bool) bool {
	expired := n.confirmLock(request) == errLockExpired
	if expired && writes && !slices.Contains(n.m.lockers.of(request.Pid), n.locks.claim.Load()) {
		n.loseLock()
	}
	return n.lost.Load()
}

// writeBack is write for the pages of a memory map. The kernel does not repeat that, and tells no program of a failure.
// So the pages of a locked file are stored even while the lock has expired, and withheld. Another file is cut off if it
// fails.
func (n *node) writeBack(request *fuse.Context, flags uint32, do edit) error {
	if w := n.locks.claim.Load(); w != nil && w.takesPagesWhileExpired(request.Pid) {
		return n.edit(request, do)
	}
	err := n.write(request, flags, do)
	if err == errLockExpired {
		n.loseLock()
		n.cutOff()
	}
	return err
}

// takesPagesWhileExpired reports whether w or another lock of a program has expired, and the file of w may still be
// changed.
func (w *writeState) takesPagesWhileExpired(thread uint32) bool {
	hold, path := w.held()
	r, ok := hold.(Section)
	if !ok || isShared(hold) {
		return false
	}
	expired := func(o *writeState) bool { return o.state() == lockExpired }
	if expired(w) {
		return r.Withhold() == nil
	}
	return slices.ContainsFunc(w.n.m.lockers.of(thread), expired) && w.state() == lockHeld && w.add(w.n, nil, path) == nil
}
