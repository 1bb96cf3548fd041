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

const (
	// A program that locks and unlocks a file again and again keeps the cluster's lock for lockRest in between, but no
	// longer than lockTurn in all: some transactions of a database. Each hand-over costs half of one. A lock that
	// has lasted for longLock is no such transaction, and is handed over at once.
	lockRest = time.Millisecond
	lockTurn = 50 * time.Millisecond
	longLock = 20 * time.Millisecond

	// tryWait is how long a program that does not want to wait for a lock does so at most. Another node may have kept
	// the lock, and gives it back when it is asked.
	tryWait = time.Second
	// releaseWait is how long it waits for a flock of this machine. close does not wait until that has ended.
	releaseWait = 25 * time.Millisecond
)

// locks are those that programs of this machine have on a file. While there is one, the file is locked for the whole
// cluster: exclusively, or shared with other machines (see lockinfo_linux.go).
type locks struct {
	claim   atomic.Pointer[writeState] // while something is held
	showing sync.Mutex                 // held while the kernel's cache is invalidated for a new lock

	mu      sync.Mutex
	held    rangeLocks
	changed chan struct{} // closed when held changes
}

// asked turns a request into a lock.
func (s *server) asked(in *fuse.LkIn) rangeLock {
	l := rangeLock{
		owner: owner{id: in.Owner}, start: in.Lk.Start, end: in.Lk.End, exclusive: in.Lk.Typ == unix.F_WRLCK,
		pid: in.Lk.Pid, uid: in.Uid, by: in.Fh, since: time.Now(),
	}
	if in.LkFlags&fuse.FUSE_LK_FLOCK != 0 { // the kernel may use its number again before the release of this file comes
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
	n, l := s.node(in.NodeId), s.asked(in)
	var unsent error
	// An exclusive lock may end here. A program without a lock must leave the names to the holder: that would unlock
	// without waiting for them, and the end of its hold would look like a lost lock.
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
		ctx, cancel, claim.Wait = s.trying(request)
		defer cancel()
	}
	switch err := n.lockBesideOthers(ctx, l, claim, wait); {
	case lacksMajority(err):
		return s.answer(in.NodeId, errNoMajority)
	case errors.Is(err, ErrHeld): // the answer that the program has asked for
		return fuse.EBUSY
	case errors.Is(err, context.DeadlineExceeded):
		return s.answer(in.NodeId, causedError{unix.EAGAIN, "another program here is still waiting for the lock"})
	default:
		return s.answer(in.NodeId, err)
	}
}

// lockBesideOthers is lock with confirmOtherLocks.
func (n *node) lockBesideOthers(ctx context.Context, l rangeLock, claim Claim, wait bool) error {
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

// trying returns the context of a lock that is only tried, and how long it waits for another node.
func (m *Mount) trying(request *fuse.Context) (context.Context, func(), time.Duration) {
	wait := max(min(m.o.NameWait, tryWait), time.Nanosecond)
	ctx, cancel := withLazyTimeout(request, 4*tryWait) // a silence does not count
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
		if n.m.waitsNoMore(l.owner); err != nil {
			return err
		}
	}
}

// attempt takes a lock, unless another of this machine is in the way. See tryLock.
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

// blockerOf is tryLock without taking the lock.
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

// beginLock is begin for a program that locks the file. Under a new hold the kernel forgets what it has cached: another
// machine may have changed the file, and others with it. That comes after begin, because the kernel first writes back
// what was stored in maps.
func (n *node) beginLock(ctx context.Context, guaranteed bool, c Claim) (*writeState, error) {
	w, err := n.begin(ctx, need{guaranteed: guaranteed, exclusive: !c.Shared}, func() (PathLock, string, error) {
		if p, err := n.path(); n.m.o.ReadOnly || err == nil && ours(p) {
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

// tryLock takes a lock if no other is in the way. w is the use of the file that was begun for it. Otherwise changed is
// closed when that may have changed.
func (n *node) tryLock(l rangeLock, w *writeState) (blocker *rangeLock, changed <-chan struct{}) {
	k := &n.locks
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.claim.CompareAndSwap(nil, w) {
		w = nil
	} else {
		defer w.end(restTime)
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

// unlock takes locks away by f. With the last one the cluster's lock of the file ends.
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
	rest := lockRest
	if hold, _ := claim.held(); long || time.Since(claim.since) > lockTurn || !hold.Guaranteed() || isShared(hold) {
		rest = 0
		claim.writeBackMaps()
	}
	claim.end(rest)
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
	if b := k.held.blocker(s.asked(in)); b != nil {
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

// waits notes that one owner waits for another, unless that would be a deadlock.
func (m *Mount) waits(who, whom owner) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !who.whole && m.waiting.closes(who, whom) {
		return false
	}
	m.waiting[who] = whom
	return true
}

func (m *Mount) waitsNoMore(who owner) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.waiting, who)
}
