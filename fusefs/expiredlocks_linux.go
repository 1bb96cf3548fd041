//go:build !386 && !arm

package fusefs

import (
	"context"
	"errors"
	"slices"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// This file handles a program's lock that has expired, as when the machine has slept. The replica may reacquire it if
// no other machine has used it meanwhile (see Section). Until that is decided, the program's files stay open. Calls
// that depend on the lock wait for the decision, and fail if it does not come in time.

// errLockExpired is the error of a call that needs an expired lock, if the lock is neither reacquired nor lost in time.
var errLockExpired = error(causedError{unix.EIO, "the program's lock has expired, and no majority of the voters is reachable"})

// confirm checks a program's lock, and waits for an expired one to be reacquired. It returns nil if the lock is held,
// errLockLost if it is lost, and errLockExpired if that is still undecided.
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

// confirmLock checks the lock that programs have on n, if there is one, and waits for an expired one to be reacquired.
// The error is errLockLost or errLockExpired.
func (n *node) confirmLock(ctx context.Context) error {
	if n.lost.Load() {
		return errLockLost
	}
	if w := n.locks.claim.Load(); w != nil {
		return w.confirm(ctx)
	}
	return nil
}

// retriesAfterOutage reports whether a request that has failed with err should be retried. That is so if a download of
// a lock holder has failed while the leader was unreachable, and the lock has survived. It waits until the outage ends.
func (m *Mount) retriesAfterOutage(request *fuse.Context, err error) bool {
	if !errors.Is(err, errNotSupplied) {
		return false
	}
	ctx, cancel := withLazyTimeout(request, downloadTimeout)
	defer cancel()
	for _, w := range m.lockers.of(request.Pid) {
		hold, _ := w.held()
		if h, ok := hold.(Section); ok && hold.Guaranteed() {
			return h.OutlastSilence(ctx)
		}
	}
	return false
}

// isLostFor is called when a program opens n. It reports whether n was used under a lost lock, and must not be opened.
// If the program opens it for writing while another program's lock has expired, that lock is given up, so that work can
// continue without a majority.
func (n *node) isLostFor(request *fuse.Context, writes bool) bool {
	expired := n.confirmLock(request) == errLockExpired
	if expired && writes && !slices.Contains(n.m.lockers.of(request.Pid), n.locks.claim.Load()) {
		n.loseLock()
	}
	return n.lost.Load()
}

// writeBack writes the dirty pages of a memory map. The kernel neither retries a failed write-back nor reports it to
// the program. So the pages of a locked file are stored even while the lock has expired, and are withheld from the
// peers. If pages cannot be stored because a lock has expired, all handles of the file get EIO from then on.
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

// takesPagesWhileExpired reports whether mapped pages may be stored although w, or another lock of the thread's
// process, has expired. If so, it has told the replica that the file changes under w.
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
