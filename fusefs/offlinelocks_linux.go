//go:build !386 && !arm

package fusefs

import (
	"context"
	"errors"
	"time"

	"resonate/pkg/appfiles"
)

// This file grants exclusive locks while no majority of the voters is reachable. That is safe in two cases:
//
//   - This machine has created the file with O_EXCL, and no peer has got it. The file is withheld from the peers, and a
//     timer keeps requesting the cluster's lock.
//   - SQLite needs the lock only to read a database in WAL mode.

func lacksMajority(err error) bool { return errors.Is(err, ErrCutOff) || err == errLockExpired }

// beginLocalLock grants a program an exclusive lock on this machine alone, while no majority is reachable. That is
// allowed for a new file that no peer has, and for the locks of an SQLite reader. Otherwise the error is ErrCutOff.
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
	if !ok || hold.Guaranteed() { // the cluster has granted this lock, and it has expired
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

// confirmStep is the interval at which the cluster's lock is requested for a new file that was locked offline, and is
// kept from the peers meanwhile.
const confirmStep = 250 * time.Millisecond

// confirmPrivate requests the cluster's lock of a new file that is kept from the peers, and schedules itself again
// while there is no majority.
func (w *writeState) confirmPrivate() {
	w.n.mu.Lock()
	ended := w.n.writes != w
	w.n.mu.Unlock()
	if ended {
		return
	}
	ctx, cancel, claim := lockWaitContext(context.Background(), tryWait)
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
		use.end(writeLinger)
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

// isLockOfWALReader reports whether l is an exclusive lock with which SQLite changes only its -shm file, and not the
// database. A reader that rebuilds the -shm file takes the write lock and then the checkpoint lock. In contrast, a
// writer has a read lock before it takes the write lock, and a checkpoint takes its lock without the write lock.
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
