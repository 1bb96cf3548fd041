package fusefs

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// flockFlag says that a lock is one of flock(2).
const flockFlag = 1

// locks are those that programs of this machine have on a file. While there is one, the file is locked for the whole cluster: between machines every lock
// is exclusive, as what relies on shared locks often relies on shared memory, too.
type locks struct {
	mu      sync.Mutex
	held    rangeLocks
	claim   *writing      // while something is held
	changed chan struct{} // closed when something ends
}

var (
	_ fs.FileSetlker  = (*handle)(nil)
	_ fs.FileSetlkwer = (*handle)(nil)
	_ fs.FileGetlker  = (*handle)(nil)
)

// asked turns a request into a lock.
func (h *handle) asked(id uint64, lk *fuse.FileLock, flags uint32) rangeLock {
	l := rangeLock{owner: owner{id: id}, start: lk.Start, end: lk.End, exclusive: lk.Typ == unix.F_WRLCK, pid: lk.Pid, by: h.number, since: time.Now()}
	if flags&flockFlag != 0 {
		l.owner = owner{whole: true, id: h.number} // the kernel's number may be that of the next open file while the end of this one is still to come
	}
	return l
}

// tryWait is how long a program that does not want to wait for a lock does so at most. Another node may have kept the
// lock, and gives it back when it is asked.
const tryWait = time.Second

func (h *handle) Setlk(ctx context.Context, id uint64, lk *fuse.FileLock, flags uint32) syscall.Errno {
	ctx, cancel := context.WithTimeout(ctx, min(h.n.m.o.NameWait, tryWait))
	defer cancel()
	errno := h.setLock(ctx, id, lk, flags, false)
	if errno == syscall.EBUSY || errno == syscall.EINTR {
		return syscall.EAGAIN
	}
	return errno
}

func (h *handle) Setlkw(ctx context.Context, id uint64, lk *fuse.FileLock, flags uint32) syscall.Errno {
	return h.setLock(ctx, id, lk, flags, true)
}

func (h *handle) setLock(ctx context.Context, id uint64, lk *fuse.FileLock, flags uint32, wait bool) syscall.Errno {
	l := h.asked(id, lk, flags)
	if lk.Typ == unix.F_UNLCK {
		h.n.unlock(func(r rangeLocks) rangeLocks { return r.without(l) })
		return 0
	}
	for {
		w, errno := h.n.begin(ctx, true, func() (Hold, syscall.Errno) { return h.n.holdForLock(ctx, lk.Pid) })
		if errno != 0 {
			return errno
		}
		blocker, changed := h.n.tryLock(l, w)
		switch {
		case blocker == nil:
			h.follow()
			return 0
		case !wait:
			return syscall.EAGAIN
		case !h.n.m.waits(l.owner, blocker.owner):
			return syscall.EDEADLK
		}
		select {
		case <-changed:
			h.n.m.waitsNoMore(l.owner)
		case <-ctx.Done():
			h.n.m.waitsNoMore(l.owner)
			return syscall.EINTR
		}
	}
}

// holdForLock asks for the cluster's lock of a file that a program locks. The kernel is to forget what it has of the file: another machine may have
// changed it.
func (n *node) holdForLock(ctx context.Context, pid uint32) (Hold, syscall.Errno) {
	if n.m.o.ReadOnly || n.orphan() {
		return unshared{}, 0
	}
	hold, err := n.m.o.Folder.Hold(ctx, Claim{Paths: []string{n.path()}, Sure: true, PID: pid})
	if err != nil {
		return nil, lockErrno(err)
	}
	_ = n.NotifyContent(0, 0)
	n.m.Settle(ctx) // what belongs to the file has changed with it
	return hold, 0
}

// unshared is the right to change what no other machine knows of.
type unshared struct{}

func (unshared) Valid() bool { return true }
func (unshared) Sure() bool  { return true }
func (unshared) Release()    {}

// tryLock takes a lock if nobody is in the way. w is the use of the file that was begun for it. Otherwise changed is closed when that may have changed.
func (n *node) tryLock(l rangeLock, w *writing) (blocker *rangeLock, changed <-chan struct{}) {
	k := &n.locks
	k.mu.Lock()
	defer k.mu.Unlock()
	if b := k.held.blocker(l); b != nil {
		defer n.end(w, restTime)
		if k.changed == nil {
			k.changed = make(chan struct{})
		}
		found := *b
		return &found, k.changed
	}
	k.held = k.held.with(l)
	if k.claim == nil {
		k.claim = w
	} else {
		n.end(w, restTime)
	}
	return nil, nil
}

// unlock takes locks away by f. With the last one the cluster's lock of the file ends.
func (n *node) unlock(f func(rangeLocks) rangeLocks) {
	k := &n.locks
	k.mu.Lock()
	k.held = f(k.held)
	var claim *writing
	if len(k.held) == 0 {
		claim, k.claim = k.claim, nil
	}
	if k.changed != nil {
		close(k.changed)
		k.changed = nil
	}
	k.mu.Unlock()
	if claim != nil {
		rest := lockRest
		if time.Since(claim.since) > lockTurn {
			rest = 0
		}
		n.end(claim, rest)
	}
}

// unlockOwner ends the locks that a process had by fcntl: it has closed a descriptor of the file, whichever.
func (n *node) unlockOwner(id uint64) {
	n.unlockAll(func(l rangeLock) bool { return l.owner == owner{id: id} })
}

// unlockHandle ends the locks that were made through an open file, which is closed for good.
func (n *node) unlockHandle(h *handle) {
	n.unlockAll(func(l rangeLock) bool { return l.by == h.number })
}

func (n *node) unlockAll(f func(rangeLock) bool) {
	n.locks.mu.Lock()
	any := false
	for _, l := range n.locks.held {
		any = any || f(l)
	}
	n.locks.mu.Unlock()
	if any {
		n.unlock(func(r rangeLocks) rangeLocks { return r.drop(f) })
	}
}

func (h *handle) Getlk(_ context.Context, id uint64, lk *fuse.FileLock, flags uint32, out *fuse.FileLock) syscall.Errno {
	k := &h.n.locks
	k.mu.Lock()
	defer k.mu.Unlock()
	*out = fuse.FileLock{Typ: unix.F_UNLCK}
	if b := k.held.blocker(h.asked(id, lk, flags)); b != nil {
		*out = fuse.FileLock{Start: b.start, End: b.end, Typ: unix.F_RDLCK, Pid: b.pid}
		if b.exclusive {
			out.Typ = unix.F_WRLCK
		}
	}
	return 0
}

// Locks implements View.
func (m *Mount) Locks() (out []Locked) {
	m.mu.Lock()
	open := slices.Collect(maps.Values(m.open))
	m.mu.Unlock()
	for _, n := range open {
		n.locks.mu.Lock()
		held := slices.Clone(n.locks.held)
		n.locks.mu.Unlock()
		for _, l := range held {
			out = append(out, Locked{Path: n.path(), Program: program(strconv.Itoa(int(l.pid))), Exclusive: l.exclusive, Since: l.since})
		}
	}
	return out
}

// waits notes that one owner waits for another, unless each would wait for the other then.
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
