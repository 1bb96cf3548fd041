//go:build !386 && !arm

package fusefs

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"resonate/pkg/fs/diskspace"
)

// This file changes the content of files under the cluster's lock. Taking the lock for each write would be slow, and
// keeping it until the close would block other machines. Only after O_TRUNC is it kept from the first change until the
// close (rewrite_linux.go). All local users of a file share one writeState:
//
//   - begin adds a user: a running change, or the programs' locks. The first user acquires the hold, and later users
//     replace it if it has become invalid or is too weak. node.acquiring lets only one of them do so at a time.
//   - end removes a user. Without users, the hold lingers for a moment, in case another write follows.
//   - endIfIdle closes the descriptor for writes, and calls Release. The replica keeps the lock until it has published
//     the file, or a timeout has passed (mountlock/release.go).
//
// A hold is for a path, so the path is checked again after the hold is acquired (Mount.hold).

const (
	// writeLinger is how long a file stays locked after a write. It is short, because acquiring the lock again is
	// cheap, and two machines that write two files in turns must not wait for each other.
	writeLinger = 100 * time.Millisecond
	// absentWait is the minimum timeout of a change whose lock no machine is known to use. The replica stops waiting
	// for an unreachable machine well before that.
	absentWait = 10 * time.Second
)

// A writeState is the cluster's lock (the hold) on one file, which all local writers and lock holders share.
type writeState struct {
	n      *node
	since  time.Time
	users  int // changes that are under way, and locks of programs; guarded by the mutex of n
	linger *time.Timer

	// private says that the file is new, was locked without a majority, and is kept from the peers (keepPrivate).
	private atomic.Bool

	mu   sync.Mutex
	hold PathLock
	path string // the path that hold is for; "" for a deleted file
	// shown says that a program has locked the file under hold, and that the kernel's older pages were dropped.
	shown bool
	fenced
	declared publishedLock
}

func newWriteState(n *node, hold PathLock, path string) *writeState {
	w := &writeState{n: n, hold: hold, path: path, since: time.Now()}
	w.linger = time.AfterFunc(time.Hour, func() {
		w.writeBackMaps()
		w.endIfIdle()
	})
	w.linger.Stop()
	return w
}

// held returns the cluster's lock that w has now, and the path that it is for.
func (w *writeState) held() (PathLock, string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.hold, w.path
}

// writtenAt returns the path under whose lock the file is written, or else its current path; "" if it has none.
func (n *node) writtenAt() string {
	n.mu.Lock()
	w := n.writes
	n.mu.Unlock()
	if w != nil {
		_, path := w.held()
		return path
	}
	if path, err := n.path(); err == nil {
		return path
	}
	return ""
}

// A localHold is the PathLock of a file that is not synced, and so needs no lock of the cluster.
type localHold struct{}

func (localHold) Valid() bool      { return true }
func (localHold) Guaranteed() bool { return true }
func (localHold) Release()         {}

// hold acquires the cluster's lock of the paths that find returns, and returns them with it. A peer's rename may arrive
// together with the lock, so it calls find again afterwards, and retries if the paths have changed.
func (m *Mount) hold(ctx context.Context, c Claim, find func() ([]string, error)) (PathLock, []string, error) {
	if m.o.ReadOnly {
		return nil, nil, unix.EROFS
	}
	if caller, ok := fuse.FromContext(ctx); ok && c.PID == 0 {
		c.PID = caller.Pid
	}
	m.awaitReleases()
	paths, err := find()
	for err == nil {
		if slices.ContainsFunc(paths, isStatePath) {
			return nil, nil, unix.EPERM
		}
		if c.Paths = paths; paths[0] == "." { // the attributes of the folder itself are not synced
			return localHold{}, paths, nil
		}
		var hold PathLock
		if hold, err = m.o.Folder.Acquire(ctx, c); errors.Is(err, ErrArriving) {
			err = transferError{m.acquireWait(c)}
		}
		if errors.Is(err, ErrHeld) || errors.Is(err, ErrCutOff) {
			err = &fs.PathError{Op: "lock", Path: paths[0], Err: err}
		}
		if err != nil {
			break
		}
		if paths, err = find(); err == nil && slices.Equal(paths, c.Paths) {
			return hold, paths, nil
		}
		hold.Release()
	}
	return nil, nil, err
}

// hold acquires the cluster's lock of n, and returns its path. A deleted file needs no lock, and has the path "".
func (n *node) hold(ctx context.Context, c Claim) (PathLock, string, error) {
	var st unix.Statx_t
	c.Dir = n.isDir()
	c.Guaranteed = c.Guaranteed || n.isShared() // a hold without a lock must not replace that of a program
	c.Linked = !c.Dir && n.stat(&st) == nil && st.Nlink > 1
	hold, paths, err := n.m.hold(ctx, c, func() ([]string, error) {
		p, err := n.path()
		return []string{p}, err
	})
	switch err {
	case nil:
		return hold, paths[0], nil
	case errNameless:
		return localHold{}, "", nil
	}
	return nil, "", err
}

// lockWaitContext returns the context and the claim for a change that waits up to wait while another machine uses the
// lock.
func lockWaitContext(request context.Context, wait time.Duration) (context.Context, context.CancelFunc, Claim) {
	claim, most := limits(wait)
	ctx, cancel := withLazyTimeout(request, most)
	return ctx, cancel, claim
}

// limits returns the claim for a change that waits up to wait while another machine uses the lock, and the timeout
// after which any wait without progress fails.
func limits(wait time.Duration) (c Claim, most time.Duration) {
	return Claim{Wait: max(wait, time.Nanosecond)}, max(wait, absentWait)
}

// waitingToWrite returns the context and the claim with which a write waits for the cluster's lock. flags are those
// that the file is open with. O_NONBLOCK shortens the wait for a lock that is in use. It does not shorten the wait for
// a slow machine, because Go sets that flag on every file.
func (m *Mount) waitingToWrite(request context.Context, flags uint32) (context.Context, context.CancelFunc, Claim) {
	if flags&unix.O_NONBLOCK == 0 {
		return lockWaitContext(request, m.o.WriteWait)
	}
	return lockWaitContext(request, min(m.o.WriteWait, tryWait))
}

// A need says what a user of a file needs of the cluster's lock on it.
type need struct {
	// guaranteed requires a real lock, even while locks are unavailable.
	guaranteed bool
	exclusive  bool // it must not be shared with other machines
}

func (d need) metBy(hold PathLock) bool {
	return (!d.guaranteed || hold.Guaranteed()) && !(d.exclusive && isShared(hold))
}

// begin makes sure that the file has the cluster's lock, and counts the caller as a user of it. It calls acquire unless
// there is a valid lock that meets d. On success, the caller must call end.
func (n *node) begin(ctx context.Context, d need, acquire func() (PathLock, string, error)) (*writeState, error) {
	if err := n.acquiring.lock(ctx); err != nil {
		return nil, err
	}
	defer n.acquiring.unlock()
	expiry := n.confirmLock(ctx)
	readsOn := expiry == errLockExpired && d == need{} // a shared lock needs no majority
	if expiry != nil && !readsOn {
		return nil, expiry
	}
	n.mu.Lock()
	w := n.writes
	if w != nil {
		w.users++
		w.linger.Stop()
	}
	n.mu.Unlock()
	var before PathLock
	if w != nil {
		if before, _ = w.held(); readsOn || before.Valid() && d.metBy(before) {
			return w, nil
		}
	}
	hold, path, err := acquire()
	switch {
	case err == nil && w == nil:
		w = newWriteState(n, hold, path)
		w.users = 1
		n.mu.Lock()
		n.writes = w
		n.mu.Unlock()
	case err == nil:
		w.replace(hold, path, isShared(before) && before.Valid())
	}
	if err == nil && n.lost.Load() { // a peer's version has ended a lock that was granted without a majority
		err = errLockLost
	}
	if err != nil && w != nil {
		w.end(0)
	}
	return w, err
}

// replace switches w to another lock of the cluster, and releases the old one. same says that no other machine can have
// changed the file in between.
func (w *writeState) replace(hold PathLock, path string, same bool) {
	w.mu.Lock()
	old := w.hold
	w.hold, w.path, w.shown = hold, path, w.shown && same
	locked := w.shown
	w.declared.known = false
	w.mu.Unlock()
	if locked {
		w.noteLocked()
	}
	old.Release()
	w.reviewLocks()
}

// adoptLock keeps the cluster's lock under which a file was created for its first writes. It releases that lock if the
// file already has one, or is acquiring one.
func (n *node) adoptLock(hold PathLock, path string) {
	if !n.acquiring.try() {
		hold.Release()
		return
	}
	defer n.acquiring.unlock()
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.writes != nil {
		hold.Release()
		return
	}
	n.writes = newWriteState(n, hold, path)
	n.writes.linger.Reset(writeLinger)
}

// end ends one use of the cluster's lock, which begin has started. The lock is released when it has had no user for the
// time linger.
func (w *writeState) end(linger time.Duration) {
	w.n.mu.Lock()
	w.users--
	idle := w.users == 0
	if idle && linger > 0 {
		w.linger.Reset(linger)
	}
	w.n.mu.Unlock()
	if idle && linger == 0 {
		w.endIfIdle()
	}
}

// releaseIfIdle releases the cluster's lock of the file without waiting for further writes, unless the file is being
// changed or a program has locked it.
func (n *node) releaseIfIdle() {
	n.mu.Lock()
	w := n.writes
	n.mu.Unlock()
	if w != nil {
		w.endIfIdle()
	}
}

// endIfIdle ends w if it has no user. It closes the descriptor for writes, so that the replica can publish the file,
// and then calls Release. The cluster's lock stays until the file is published, or a timeout has passed.
func (w *writeState) endIfIdle() {
	n := w.n
	n.mu.Lock()
	if w.users > 0 || n.writes != w {
		n.mu.Unlock()
		return
	}
	n.writes = nil
	w.linger.Stop()
	n.mu.Unlock()
	w.stopDeclaring()
	n.closeWriter()
	hold, _ := w.held()
	hold.Release()
}

// closeWriter closes the idle descriptor for writes, so that the replica can publish the file. It reports whether it
// did.
func (n *node) closeWriter() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.file != nil && n.file.closeWriter(n.writers > 0)
}

// A span is the bytes of a file from start up to end.
type span struct{ start, end int64 }

const toEnd = math.MaxInt64

// An edit changes the content of an open file. It returns the affected span, also if it fails.
type edit func(fd int) (span, error)

func truncate(size int64) edit {
	return func(fd int) (span, error) { return span{size, toEnd}, unix.Ftruncate(fd, size) }
}

// write changes the content of a file under its lock. flags are those that it is open with.
func (n *node) write(request *fuse.Context, flags uint32, do edit) error {
	awaitsDownload := flags&unix.O_NONBLOCK != 0 && n.isRemote() // its open has not waited for that, so beginWrite does
	if awaitsDownload || flags&unix.O_NONBLOCK != 0 && len(n.m.lockers.of(request.Pid)) > 0 {
		flags &^= unix.O_NONBLOCK
	}
	ctx, cancel, claim := n.m.waitingToWrite(request, flags)
	defer cancel()
	w, err := n.begin(ctx, need{exclusive: true}, func() (PathLock, string, error) {
		if awaitsDownload {
			return n.holdEntry(ctx, claim)
		}
		return n.hold(ctx, claim)
	})
	if err != nil {
		return err
	}
	defer w.end(writeLinger)
	w.noteChange()
	if _, path := w.held(); path != "" {
		if err := n.m.addToSections(request.Pid, n, path); err != nil {
			return err
		}
	}
	return n.edit(request, do)
}

// edit changes the content of a file whose lock the caller already has. It retries once if the disk is full and space
// can be freed.
func (n *node) edit(request *fuse.Context, do edit) error {
	f, fd, err := n.beginWrite(request)
	if err != nil {
		return err
	}
	defer f.release()
	defer f.endWrite()
	if err := n.refuseDisplaced(f); err != nil { // after the open, when the replica no longer replaces the file
		return err
	}
	n.m.invalidator.ownChanges.Add(1)
	changed, err := do(fd)
	if err != nil && changed.end != toEnd {
		cause := &diskspace.GrowthError{Written: changed.start, Err: err}
		if n.m.o.Folder.MakeRoom(request, changed.end-changed.start, cause) {
			changed, err = do(fd)
		}
	}
	if err == nil {
		err = n.m.losePrivileges(request, fd)
	}
	n.m.o.Folder.Written(fd, changed.start, changed.end)
	return err
}

// beginWrite downloads the file if needed, and opens it for writing. It holds n.mu during the open, as Edit does during
// a swap. So the replica either sees the writer, or has finished installing a peer's version.
func (n *node) beginWrite(ctx context.Context) (f *file, fd int, err error) {
	err = n.retryAfterDownload(ctx, func() error {
		n.mu.Lock()
		defer n.mu.Unlock()
		var st unix.Statx_t
		if f = n.file; f != nil {
			f.use()
		} else if f, err = n.openFile(&st); err != nil {
			return err
		}
		if err = errNotDownloaded; f.download == nil {
			fd, err = f.beginWrite(n.m.o.Folder)
		}
		if err != nil {
			f.release()
		}
		return err
	})
	return f, fd, err
}

// Writev implements fuse.RawFileSystem.
func (s *server) Writev(cancel <-chan struct{}, in *fuse.WriteIn, data [][]byte) (written uint32, _ fuse.Status) {
	h, ctx := s.handles.get(in.Fh), request(cancel, &in.InHeader)
	mapped := in.WriteFlags&fuse.WRITE_CACHE != 0 // the kernel writes pages back through any handle, as no process
	flags, write := in.Flags, (*node).write
	if mapped {
		ctx.Pid, flags, write = h.opener, 0, (*node).writeBack
	}
	err := write(h.n, ctx, flags, func(fd int) (_ span, err error) {
		off := int64(in.Offset)
		if flags&unix.O_APPEND != 0 { // the kernel's offset is its cached size, which may be outdated
			if off, err = unix.Seek(fd, 0, unix.SEEK_END); err != nil {
				return span{}, err
			}
		}
		if written, err = writeAt(fd, data, off); written > 0 {
			err = nil
		}
		return span{off, off + int64(in.Size)}, err
	})
	return written, s.answer(in.NodeId, err)
}

func writeAt(fd int, data [][]byte, off int64) (written uint32, err error) {
	for _, part := range data {
		for len(part) > 0 {
			n, err := unix.Pwrite(fd, part, off+int64(written))
			if err == nil {
				written, part = written+uint32(n), part[n:]
			} else if err != unix.EINTR {
				return written, err
			}
		}
	}
	return written, nil
}

// Fallocate implements fuse.RawFileSystem.
func (s *server) Fallocate(cancel <-chan struct{}, in *fuse.FallocateIn) fuse.Status {
	return s.answer(in.NodeId, s.node(in.NodeId).write(request(cancel, &in.InHeader), 0, func(fd int) (span, error) {
		changed := span{int64(in.Offset), int64(in.Offset + in.Length)}
		if in.Mode&^(unix.FALLOC_FL_KEEP_SIZE|unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_ZERO_RANGE) != 0 { // later bytes may move
			changed.end = toEnd
		}
		return changed, unix.Fallocate(fd, in.Mode, int64(in.Offset), int64(in.Length))
	}))
}

// A cancellableMutex is a mutex whose wait can be cancelled.
type cancellableMutex chan struct{}

func (t cancellableMutex) try() bool {
	select {
	case t <- struct{}{}:
		return true
	default:
		return false
	}
}

func (t cancellableMutex) lock(ctx context.Context) error {
	if t.try() { // a context that nobody waits for costs less
		return nil
	}
	select {
	case t <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (t cancellableMutex) unlock() { <-t }
