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

const (
	// restTime is how long a file stays locked after a write. Asking for the lock again costs little, and two nodes
	// that write two files in turns do not wait for each other.
	restTime = 100 * time.Millisecond
	// absentWait is how long a change waits at least if no node is known to use its lock. The folder continues without
	// an absent node well before that.
	absentWait = 10 * time.Second
)

// A writeState is the right to change a file, for all who write to it here and for the programs that have locked it.
type writeState struct {
	n     *node
	since time.Time
	users int // changes that are under way, and locks of programs; guarded by the mutex of n
	rest  *time.Timer

	private atomic.Bool // see keepPrivate

	mu    sync.Mutex
	hold  PathLock
	path  string // that hold is about; "": the file has no name
	shown bool   // a program has locked the file under hold, and the kernel has no older pages
	fenced
	declared publishedLock
}

func newWriting(n *node, hold PathLock, path string) *writeState {
	w := &writeState{n: n, hold: hold, path: path, since: time.Now()}
	w.rest = time.AfterFunc(time.Hour, func() {
		w.writeBackMaps()
		w.endIfIdle()
	})
	w.rest.Stop()
	return w
}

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

// localHold is the right to change what no other machine knows of.
type localHold struct{}

func (localHold) Valid() bool      { return true }
func (localHold) Guaranteed() bool { return true }
func (localHold) Release()         {}

// hold asks the folder for the right to change the paths that find returns, and returns these. The newest version that
// comes with the lock may be a rename, so it asks until they are the same afterwards.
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
		if slices.ContainsFunc(paths, ours) {
			return nil, nil, unix.EPERM
		}
		if c.Paths = paths; paths[0] == "." { // the attributes of the folder itself are not synced
			return localHold{}, paths, nil
		}
		var hold PathLock
		if hold, err = m.o.Folder.Acquire(ctx, c); errors.Is(err, ErrArriving) {
			err = transferError{m.awaitingHold(c)}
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

// hold asks for the right to change a node. A file without a name needs none.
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

// waiting returns the context and the claim of a change that waits for some time for a lock that another node uses.
func waiting(request context.Context, wait time.Duration) (context.Context, context.CancelFunc, Claim) {
	claim, most := limits(wait)
	ctx, cancel := withLazyTimeout(request, most)
	return ctx, cancel, claim
}

// limits returns the claim of such a change, and how long it waits at most without progress.
func limits(wait time.Duration) (c Claim, most time.Duration) {
	return Claim{Wait: max(wait, time.Nanosecond)}, max(wait, absentWait)
}

// waitingToWrite is waiting for a write through a file that has some flags. O_NONBLOCK shortens only the wait for a
// lock that is in use, and not that for a slow or silent node: Go sets it on each file.
func (m *Mount) waitingToWrite(request context.Context, flags uint32) (context.Context, context.CancelFunc, Claim) {
	if flags&unix.O_NONBLOCK == 0 {
		return waiting(request, m.o.WriteWait)
	}
	return waiting(request, min(m.o.WriteWait, tryWait))
}

// A need says what a user of a file needs of its hold.
type need struct {
	guaranteed bool // it is not enough that no lock can be had
	exclusive  bool // it must not be shared with other machines
}

func (d need) metBy(hold PathLock) bool {
	return (!d.guaranteed || hold.Guaranteed()) && !(d.exclusive && isShared(hold))
}

// begin adds a user who changes or locks the file. Users who come while the lock is asked for wait for the same answer.
func (n *node) begin(ctx context.Context, d need, acquire func() (PathLock, string, error)) (*writeState, error) {
	if err := n.asking.lock(ctx); err != nil {
		return nil, err
	}
	defer n.asking.unlock()
	expiry := n.confirmLock(ctx)
	readsOn := expiry == errLockExpired && d == need{} // a shared lock needs no majority
	if expiry != nil && !readsOn {
		return nil, expiry
	}
	n.mu.Lock()
	w := n.writes
	if w != nil {
		w.users++
		w.rest.Stop()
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
		w = newWriting(n, hold, path)
		w.users = 1
		n.mu.Lock()
		n.writes = w
		n.mu.Unlock()
	case err == nil:
		w.replace(hold, path, isShared(before) && before.Valid())
	}
	if err == nil && n.lost.Load() { // the newest version has come under a lock that was granted here alone
		err = errLockLost
	}
	if err != nil && w != nil {
		w.end(0)
	}
	return w, err
}

// replace switches to another hold. same says that no other machine can have changed the file in between.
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

// writeUnder lets a new file be written under the hold that it was created under.
func (n *node) writeUnder(hold PathLock, path string) {
	if !n.asking.try() {
		hold.Release()
		return
	}
	defer n.asking.unlock()
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.writes != nil {
		hold.Release()
		return
	}
	n.writes = newWriting(n, hold, path)
	n.writes.rest.Reset(restTime)
}

// end removes a user. The lock is released when it has had no user for the time rest.
func (w *writeState) end(rest time.Duration) {
	w.n.mu.Lock()
	w.users--
	idle := w.users == 0
	if idle && rest > 0 {
		w.rest.Reset(rest)
	}
	w.n.mu.Unlock()
	if idle && rest == 0 {
		w.endIfIdle()
	}
}

// endRest lets other nodes have the file now, unless it is being changed or is locked.
func (n *node) endRest() {
	n.mu.Lock()
	w := n.writes
	n.mu.Unlock()
	if w != nil {
		w.endIfIdle()
	}
}

func (w *writeState) endIfIdle() {
	n := w.n
	n.mu.Lock()
	if w.users > 0 || n.writes != w {
		n.mu.Unlock()
		return
	}
	n.writes = nil
	w.rest.Stop()
	n.mu.Unlock()
	w.stopDeclaring()
	n.closeWriter()
	hold, _ := w.held()
	hold.Release()
}

// closeWriter closes the store's file for writing, so that it is sent to the peers. It reports whether it did.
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
	defer w.end(restTime)
	w.noteChange()
	if _, path := w.held(); path != "" {
		if err := n.m.addToSections(request.Pid, n, path); err != nil {
			return err
		}
	}
	return n.edit(request, do)
}

// edit is write for a caller that has the right to change the file.
func (n *node) edit(request *fuse.Context, do edit) error {
	f, fd, err := n.beginWrite(request)
	if err != nil {
		return err
	}
	defer f.release()
	defer f.endWrite()
	if err := n.refuseDisplaced(f); err != nil { // from here on the folder sees the writer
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

// beginWrite opens the file for writing. It holds the mutex meanwhile, so the folder either sees the writer, or has
// finished putting a peer's version in place.
func (n *node) beginWrite(ctx context.Context) (f *file, fd int, err error) {
	err = n.downloaded(ctx, func() error {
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
		if flags&unix.O_APPEND != 0 { // the kernel's offset is the size that it remembers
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
		if in.Mode&^(unix.FALLOC_FL_KEEP_SIZE|unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_ZERO_RANGE) != 0 { // what follows may move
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
