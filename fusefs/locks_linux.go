//go:build !386 && !arm

package fusefs

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// This file implements flock and fcntl locks that hold between machines. They have two levels. The cluster's lock
// covers the whole file, and excludes other machines. Under it, a table of byte ranges (ranges_linux.go) arbitrates
// between the programs of this machine.
//
// A request first takes the cluster's lock, which brings the newest version and invalidates the kernel's cache
// (beginLock). It then enters the table, or waits for a local holder (tryLock). The first lock in the table becomes one
// user of the file's writeState, and the last unlock ends that use.

const (
	// The cluster's lock is kept for lockLinger after an unlock, up to lockTurn in all, because handing it over costs
	// half a database transaction. A lock that has lasted for longLock is released at once.
	lockLinger = time.Millisecond
	lockTurn   = 50 * time.Millisecond
	longLock   = 20 * time.Millisecond

	// tryWait limits how long a non-blocking lock waits for another machine, which may have an idle delegation to
	// return.
	tryWait = time.Second
	// releaseWait is how long a non-blocking flock waits for a local holder, which may have closed its file already:
	// close returns before the kernel sends the release.
	releaseWait = 25 * time.Millisecond
)

// locks has the flock and fcntl locks that programs of this machine have on a file. While there is one, the file is
// locked for the whole cluster: exclusively, or shared with other machines (see lockinfo_linux.go).
type locks struct {
	claim   atomic.Pointer[writeState] // the cluster's lock; nil while held is empty
	showing sync.Mutex                 // held while the kernel's cache is invalidated for a new lock

	mu      sync.Mutex
	held    rangeLocks
	changed chan struct{} // closed when held changes
}

// requestedLock returns the lock that a request asks for.
func (s *server) requestedLock(in *fuse.LkIn) rangeLock {
	l := rangeLock{
		owner: owner{id: in.Owner}, start: in.Lk.Start, end: in.Lk.End, exclusive: in.Lk.Typ == unix.F_WRLCK,
		pid: in.Lk.Pid, uid: in.Uid, by: in.Fh, since: time.Now(),
	}
	if in.LkFlags&fuse.FUSE_LK_FLOCK != 0 { // the kernel may reuse its owner ID before it sends the release
		l.owner = owner{whole: true, id: in.Fh}
	}
	return l
}

// SetLk implements fuse.RawFileSystem.
func (s *server) SetLk(cancel <-chan struct{}, in *fuse.LkIn) fuse.Status {
	switch status := s.setLock(request(cancel, &in.InHeader), in, false); status {
	case fuse.EBUSY, fuse.EINTR:
		return fuse.EAGAIN
	default:
		return status
	}
}

// SetLkw implements fuse.RawFileSystem.
func (s *server) SetLkw(cancel <-chan struct{}, in *fuse.LkIn) fuse.Status {
	return s.setLock(request(cancel, &in.InHeader), in, true)
}

func (s *server) setLock(request *fuse.Context, in *fuse.LkIn, wait bool) fuse.Status {
	n, l := s.node(in.NodeId), s.requestedLock(in)
	var unsent error
	// An unlock or a downgrade may end an exclusive lock, so the peers must get its removals first. Only a holder may
	// take the list of names: otherwise the real holder would unlock without waiting for them, and the end of its hold
	// would look like a lost lock.
	if !l.exclusive && n.hasLock(l.sameOwner) {
		unsent = n.sendNames(request)
	}
	if in.Lk.Typ == unix.F_UNLCK {
		n.unlock(func(r rangeLocks) rangeLocks { return r.without(l) })
		return s.answer(in.NodeId, unsent)
	}
	if unsent != nil {
		return s.answer(in.NodeId, unsent)
	}
	if l.owner.whole { // flock(1) locks a file that its shell has opened
		l.opener = s.lockers.ancestry.processOf(s.handles.get(in.Fh).opener)
	} else {
		n.ranged.Store(true)
	}
	ctx, claim := context.Context(request), Claim{Guaranteed: true, Shared: !l.exclusive, PID: l.pid}
	if claim.Shared {
		claim.Owner = l
	}
	if !wait {
		var cancel func()
		ctx, cancel, claim.Wait = s.tryLockContext(request)
		defer cancel()
	}
	switch err := n.lockAndConfirmOthers(ctx, l, claim, wait); {
	case lacksMajority(err):
		return s.answer(in.NodeId, errNoMajority)
	case errors.Is(err, ErrHeld): // an ordinary answer, and no incident
		return fuse.EBUSY
	case errors.Is(err, context.DeadlineExceeded):
		return s.answer(in.NodeId, causedError{unix.EAGAIN, "another program here is still waiting for the lock"})
	default:
		return s.answer(in.NodeId, err)
	}
}

// lockAndConfirmOthers takes l. It first asks the cluster for the process's other locks that were granted without a
// majority.
func (n *node) lockAndConfirmOthers(ctx context.Context, l rangeLock, claim Claim, wait bool) error {
	unconfirmed := n.confirmOtherLocks(ctx, l.pid, claim)
	if unconfirmed != nil && !lacksMajority(unconfirmed) {
		return unconfirmed
	}
	if err := n.lock(ctx, l, claim, wait); err != nil || unconfirmed == nil {
		return err
	}
	// Either l has needed no majority, or that has just returned.
	if err := n.confirmOtherLocks(ctx, l.pid, claim); err != nil && !lacksMajority(err) {
		n.unlock(func(r rangeLocks) rangeLocks { return r.without(l) })
		return err
	}
	return nil
}

// tryLockContext returns the context of a non-blocking lock request, and how long it waits for another machine.
func (m *Mount) tryLockContext(request *fuse.Context) (context.Context, func(), time.Duration) {
	wait := max(min(m.o.NameWait, tryWait), time.Nanosecond)
	ctx, cancel := withLazyTimeout(request, 4*tryWait) // an outage of the leader does not count
	return ctx, cancel, wait
}

// confirmOtherLocks asks the cluster for the locks that a process was granted without a majority, before it locks n
// too. Two locks may guard the same data, and a program must not write under one while another machine has the other.
func (n *node) confirmOtherLocks(ctx context.Context, pid uint32, claim Claim) error {
	for _, w := range n.m.lockers.of(pid) {
		if hold, _ := w.held(); hold.Guaranteed() || w.n == n {
			continue
		}
		if err := w.confirmLocal(ctx, claim); err != nil {
			return err
		}
	}
	return nil
}

// lock takes l, and retries whenever the local locks change. Without wait, a local holder makes it fail with EAGAIN.
func (n *node) lock(ctx context.Context, l rangeLock, claim Claim, wait bool) error {
	var maxWait <-chan time.Time
	for {
		blocker, changed, err := n.attempt(ctx, l, claim, wait)
		switch {
		case err != nil:
			return err
		case blocker == nil:
			return nil
		case !wait && !l.owner.whole:
			return unix.EAGAIN
		case !wait && maxWait == nil:
			maxWait = time.After(releaseWait)
		}
		if !n.m.waits(l.owner, blocker.owner) {
			return unix.EDEADLK
		}
		select {
		case <-changed:
		case <-maxWait:
			err = unix.EAGAIN
		case <-ctx.Done():
			err = unix.EINTR
		}
		if n.m.endOwnerWait(l.owner); err != nil {
			return err
		}
	}
}

// attempt takes the cluster's lock, and then l. If a local lock conflicts, it returns that lock, and a channel that is
// closed when the file's local locks change.
func (n *node) attempt(ctx context.Context, l rangeLock, claim Claim, wait bool) (*rangeLock, <-chan struct{}, error) {
	for {
		if l.exclusive && n.isShared() { // the other machines are disturbed only if the lock can be had here
			if l.owner.whole {
				n.unlockAll(l.sameOwner) // flock gives up the old lock first
			}
			if blocker, changed := n.blockerOf(l); blocker != nil {
				return blocker, changed, nil
			}
		}
		begin := n.beginLock
		if wait {
			begin = lockWait{n, l.owner}.begin
		}
		w, err := begin(ctx, l.exclusive, claim)
		if l.exclusive && lacksMajority(err) {
			w, err = n.beginLocalLock(ctx, l, claim)
		}
		switch {
		case err == nil:
			blocker, changed := n.tryLock(l, w)
			return blocker, changed, nil
		case !wait || !errors.Is(err, ErrDeadlock):
			return nil, nil, err
		case n.hasLock(l.sameOwner):
			return nil, nil, unix.EDEADLK
		}
		select { // the other machine waits for the locks of other programs, which may end
		case <-time.After(declareAfter):
		case <-ctx.Done():
			return nil, nil, unix.EINTR
		}
	}
}

// blockerOf returns a local lock that conflicts with l, and a channel that is closed when the file's local locks
// change. Both are nil if there is no conflict.
func (n *node) blockerOf(l rangeLock) (blocker *rangeLock, changed <-chan struct{}) {
	k := &n.locks
	k.mu.Lock()
	defer k.mu.Unlock()
	if b := k.held.blocker(l); b != nil {
		return new(*b), k.nextChange()
	}
	return nil, nil
}

// nextChange returns a channel that is closed when held changes. The caller holds the mutex.
func (k *locks) nextChange() <-chan struct{} {
	if k.changed == nil {
		k.changed = make(chan struct{})
	}
	return k.changed
}

// beginLock takes or reuses the cluster's lock of the file for a program's lock. The caller must end that use. The
// first program's lock under a new cluster lock invalidates the kernel's cache, because another machine may have
// changed this file and others. That must come after begin has returned, because the kernel first writes back dirty
// mapped pages, and those writes call begin too.
func (n *node) beginLock(ctx context.Context, guaranteed bool, c Claim) (*writeState, error) {
	w, err := n.begin(ctx, need{guaranteed: guaranteed, exclusive: !c.Shared}, func() (PathLock, string, error) {
		if p, err := n.path(); n.m.o.ReadOnly || err == nil && isStatePath(p) {
			return localHold{}, p, nil
		}
		for {
			hold, path, err := n.hold(ctx, c)
			if err != nil || hold.Valid() {
				return hold, path, err
			}
			hold.Release() // it has expired during the wait for the newest version
		}
	})
	if err != nil {
		return nil, err
	}
	n.locks.showing.Lock()
	defer n.locks.showing.Unlock()
	w.mu.Lock()
	shown := w.shown
	w.shown = true
	w.mu.Unlock()
	if !shown {
		w.noteLocked()
		n.invalidate(true)
		n.m.Settle(ctx)
	}
	return w, nil
}

// writeBackMaps makes the kernel write back the memory maps of a locked file. It runs before the cluster's lock ends,
// so that the next holder sees those writes.
func (w *writeState) writeBackMaps() {
	w.mu.Lock()
	locked := w.shown
	w.mu.Unlock()
	if w.n.hasWriters() && locked {
		w.n.invalidate(true)
	}
}

// tryLock adds l to the table, and takes over the caller's use of w. If another lock conflicts, it returns that lock
// instead, and a channel that is closed when the table changes.
func (n *node) tryLock(l rangeLock, w *writeState) (blocker *rangeLock, changed <-chan struct{}) {
	k := &n.locks
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.claim.CompareAndSwap(nil, w) {
		w = nil
	} else {
		defer w.end(writeLinger)
	}
	if b := k.held.blocker(l); b != nil {
		blocker = new(*b)
		if l.owner.whole && slices.ContainsFunc(k.held, l.sameOwner) {
			n.setLocks(k.held.without(l)) // flock gives up the old lock first
		}
		return blocker, k.nextChange()
	}
	n.setLocks(k.held.with(l))
	return nil, nil
}

// setLocks changes what is held, and wakes the waiters. The caller holds the mutex of the locks.
func (n *node) setLocks(held rangeLocks) {
	k := &n.locks
	k.held = held
	if k.changed != nil {
		close(k.changed)
		k.changed = nil
	}
	if w := k.claim.Load(); w != nil {
		n.m.lockers.set(w, held.processes())
		w.noteLocks(held)
	}
}

// unlock replaces the file's locks by the result of f. If none is left, it ends their use of the cluster's lock.
func (n *node) unlock(f func(rangeLocks) rangeLocks) {
	k := &n.locks
	k.mu.Lock()
	long := slices.ContainsFunc(k.held, func(l rangeLock) bool { return time.Since(l.since) > longLock })
	n.setLocks(f(k.held))
	var claim *writeState
	if len(k.held) == 0 {
		claim = k.claim.Swap(nil)
	}
	k.mu.Unlock()
	if claim == nil {
		return
	}
	linger := lockLinger
	if hold, _ := claim.held(); long || time.Since(claim.since) > lockTurn || !hold.Guaranteed() || isShared(hold) {
		linger = 0
		claim.writeBackMaps()
	}
	claim.end(linger)
}

func (n *node) hasLock(f func(rangeLock) bool) bool {
	n.locks.mu.Lock()
	defer n.locks.mu.Unlock()
	return slices.ContainsFunc(n.locks.held, f)
}

func (n *node) unlockAll(f func(rangeLock) bool) {
	if n.hasLock(f) {
		n.unlock(func(r rangeLocks) rangeLocks { return slices.DeleteFunc(r, f) })
	}
}

// GetLk implements fuse.RawFileSystem.
func (s *server) GetLk(_ <-chan struct{}, in *fuse.LkIn, out *fuse.LkOut) fuse.Status {
	k := &s.node(in.NodeId).locks
	k.mu.Lock()
	defer k.mu.Unlock()
	out.Lk = fuse.FileLock{Typ: unix.F_UNLCK}
	if b := k.held.blocker(s.requestedLock(in)); b != nil {
		out.Lk = fuse.FileLock{Start: b.start, End: b.end, Typ: unix.F_RDLCK, Pid: b.pid}
		if b.exclusive {
			out.Lk.Typ = unix.F_WRLCK
		}
	}
	return fuse.OK
}

// Locks implements View.
func (m *Mount) Locks() (out []Locked) {
	for _, w := range m.lockers.all() {
		hold, path := w.held()
		if path == "" || w.n.lost.Load() || !hold.Valid() {
			continue
		}
		w.n.locks.mu.Lock()
		held := slices.Clone(w.n.locks.held)
		w.n.locks.mu.Unlock()
		for _, l := range held {
			out = append(out, Locked{Path: path, Program: l.program(), User: l.user(), Exclusive: l.exclusive, Since: l.since})
		}
	}
	return out
}

// HasLock implements View.
func (m *Mount) HasLock(covers func(path string) bool) bool {
	return slices.ContainsFunc(m.Locks(), func(l Locked) bool { return covers(l.Path) })
}

// waits records that the owner who waits for the owner whom. It returns false instead if an fcntl lock would deadlock.
func (m *Mount) waits(who, whom owner) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !who.whole && m.waiting.formsCycle(who, whom) {
		return false
	}
	m.waiting[who] = whom
	return true
}

func (m *Mount) endOwnerWait(who owner) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.waiting, who)
}
