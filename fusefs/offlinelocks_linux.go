//go:build !386 && !arm

package fusefs

import (
	"context"
	"errors"
	"time"

	"resonate/pkg/appfiles"
)

// Without a majority, two kinds of exclusive locks are granted on this machine alone: those on a file that it has
// created with O_EXCL and sent to nobody, and those that SQLite needs to read a database in WAL mode.

func lacksMajority(err error) bool { return errors.Is(err, ErrCutOff) || err == errLockExpired }

// beginLocalLock is beginLock for an exclusive lock that the cluster cannot grant.
func (n *node) beginLocalLock(ctx context.Context, l rangeLock, c Claim) (*writeState, error) {
	reads := n.isLockOfWALReader(l)
	if !reads && n.created.Load() == nil {
		return nil, ErrCutOff
	}
	c.Shared = true
	w, err := n.beginLock(ctx, false, c)
	if err != nil {
		return nil, err
	}
	hold, _ := w.held()
	switch local, ok := hold.(Section); {
	case !ok, isShared(hold):
		err = ErrCutOff
	case hold.Guaranteed() && hold.Valid(): // the majority is back
	case reads:
		err = local.CheckWritable()
	default:
		err = w.keepPrivate(hold)
	}
	if err != nil {
		w.end(0)
		return nil, err
	}
	return w, nil
}

// keepPrivate keeps a new file from the peers until the cluster has granted its lock, or hold has ended.
func (w *writeState) keepPrivate(hold PathLock) error {
	local, ok := hold.(Section)
	if !ok || hold.Guaranteed() { // it has expired
		return ErrCutOff
	}
	if err := local.KeepPrivate(*w.n.created.Load()); err != nil {
		return err
	}
	if !w.private.Swap(true) {
		time.AfterFunc(confirmStep, w.confirmPrivate)
	}
	return nil
}

// confirmStep is the interval at which the cluster is asked for the lock of such a file.
const confirmStep = 250 * time.Millisecond

func (w *writeState) confirmPrivate() {
	w.n.mu.Lock()
	ended := w.n.writes != w
	w.n.mu.Unlock()
	if ended {
		return
	}
	ctx, cancel, claim := waiting(context.Background(), tryWait)
	defer cancel()
	claim.Guaranteed = true
	switch err := w.confirmLocal(ctx, claim); {
	case err == nil:
		w.private.Store(false)
	case lacksMajority(err), errors.Is(err, context.DeadlineExceeded):
		time.AfterFunc(confirmStep, w.confirmPrivate)
	default:
		w.lose()
		if hold, _ := w.held(); !hold.Guaranteed() {
			hold.Release() // so that the file is sent
		}
	}
}

// confirmLocal asks the cluster for a lock that was granted without a majority. It is lost if another machine has it.
func (w *writeState) confirmLocal(ctx context.Context, claim Claim) error {
	if w.isExclusive() {
		claim.Shared, claim.Owner = false, nil
	}
	use, err := w.n.beginLock(ctx, true, claim)
	if errors.Is(err, ErrHeld) { // the holder may be waiting for another lock of this program
		w.lose()
		return errLockLost
	}
	if err == nil {
		use.end(restTime)
	}
	return err
}

// The bytes that SQLite locks in the shared memory of a database.
const (
	walWrite      = 120
	walCheckpoint = 121
	walFirstRead  = 123
	walLastRead   = 127
	walInUse      = 128
)

// isLockOfWALReader reports whether l is an exclusive lock that lets SQLite change only its shared memory. To rebuild
// that, a reader takes the write lock and then the checkpoint lock. A writer has a read lock before the first, and a
// checkpoint begins with the second.
func (n *node) isLockOfWALReader(l rangeLock) bool {
	path, err := n.path()
	if err != nil || l.start < walWrite || l.end > walInUse || !appfiles.IsSharedMemory(n.m.root.OpenFile, path) {
		return false
	}
	has := func(first, last uint64) bool {
		return n.hasLock(func(o rangeLock) bool { return l.sameOwner(o) && o.start <= last && first <= o.end })
	}
	switch l.start {
	case walWrite:
		return !has(walFirstRead, walLastRead)
	case walCheckpoint:
		return has(walWrite, walWrite)
	}
	return true
}
