package fusefs

import (
	"context"
	"math"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// restTime is how long a file stays locked after it was last written to. Asking for the lock again costs little, and two nodes that write two files in
// turns do not wait for each other.
const restTime = 100 * time.Millisecond

// Who locks and unlocks a file again and again has the cluster's lock meanwhile, but not for longer than a turn if another node may want it.
const (
	lockRest = time.Millisecond
	lockTurn = 20 * time.Millisecond // some transactions of a database: each hand-over costs half of one
)

// hastyWait is what it takes a node to give back what it does not use.
const hastyWait = 200 * time.Millisecond

// A writing is the right to change a file, for all who write to it here and for the programs that have locked it.
type writing struct {
	hold  Hold
	since time.Time
	users int // changes that are under way, and locks of programs
	rest  *time.Timer

	mu   sync.Mutex // held to open and close the store's file for writing
	fd   int        // -1: it is not open
	busy int        // changes that use it
}

// hold asks the folder for the right to change something, and waits for it until ctx ends.
func (m *Mount) hold(ctx context.Context, c Claim) (Hold, syscall.Errno) {
	if m.o.ReadOnly {
		return nil, syscall.EROFS
	}
	if caller, ok := fuse.FromContext(ctx); ok {
		c.PID = caller.Pid
	}
	hold, err := m.o.Folder.Hold(ctx, c)
	if err != nil {
		return nil, errnoOf(err)
	}
	return hold, 0
}

// begin has the file be changed, or locked, by one more user; who locks it wants to be sure that nobody else does. Who comes while another waits for the lock waits with him.
func (n *node) begin(ctx context.Context, sure bool, acquire func() (Hold, syscall.Errno)) (*writing, syscall.Errno) {
	if err := n.asking.lock(ctx); err != nil {
		return nil, errnoOf(err)
	}
	defer n.asking.unlock()
	n.mu.Lock()
	w := n.writes
	if w != nil && w.hold.Valid() && (!sure || w.hold.Sure()) {
		w.users++
		w.rest.Stop()
		n.mu.Unlock()
		return w, 0
	}
	n.mu.Unlock()
	if w != nil && w.users > 0 {
		return nil, syscall.EIO // it was lost while held
	}
	hold, errno := acquire()
	if errno != 0 {
		return nil, errno
	}
	w = &writing{hold: hold, since: time.Now(), users: 1, fd: -1}
	w.rest = time.AfterFunc(time.Hour, func() { n.endWriting(w) })
	w.rest.Stop()
	n.mu.Lock()
	old := n.writes
	n.writes = w
	n.mu.Unlock()
	old.close()
	return w, 0
}

// writeNew has a file that was just made be written under the hold that it was made under, and by the descriptor: until it is closed, nobody takes it for
// complete.
func (n *node) writeNew(hold Hold, fd int) {
	w := &writing{hold: hold, since: time.Now(), fd: fd}
	n.mu.Lock()
	if n.writes != nil {
		n.mu.Unlock()
		w.close()
		return
	}
	n.writes = w
	w.rest = time.AfterFunc(restTime, func() { n.endWriting(w) })
	n.mu.Unlock()
}

// end tells that a user of the file has done. Others may have the lock after a rest.
func (n *node) end(w *writing, rest time.Duration) {
	n.mu.Lock()
	w.users--
	idle := w.users == 0
	if idle && rest > 0 {
		w.rest.Reset(rest)
	}
	n.mu.Unlock()
	if idle && rest == 0 {
		n.endWriting(w)
	}
}

// endRest has others have the file now, unless somebody changes it: nobody here has it open any more, or it is gone.
func (n *node) endRest() {
	n.mu.Lock()
	w := n.writes
	n.mu.Unlock()
	if w != nil {
		n.endWriting(w)
	}
}

// endWriting gives the right to change the file back, unless somebody has come.
func (n *node) endWriting(w *writing) {
	n.mu.Lock()
	if w.users > 0 || n.writes != w {
		n.mu.Unlock()
		return
	}
	n.writes = nil
	n.mu.Unlock()
	w.close()
}

func (w *writing) close() {
	if w == nil {
		return
	}
	w.closeFile()
	w.hold.Release()
}

// closeFile closes the store's file, which is sent to the peers then, unless it is being changed. It tells whether it did.
func (w *writing) closeFile() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.fd < 0 || w.busy > 0 {
		return false
	}
	unix.Close(w.fd)
	w.fd = -1
	return true
}

// closeWriter is closeFile for the node.
func (n *node) closeWriter() bool {
	n.mu.Lock()
	w := n.writes
	n.mu.Unlock()
	return w != nil && w.closeFile()
}

// A span is a part of a file, from start on, up to end.
type span struct{ start, end int64 }

const toEnd = math.MaxInt64

// An edit does something to what an open file holds, and returns to which part, also if it fails.
type edit func(fd int) (span, error)

func truncate(size int64) edit {
	return func(fd int) (span, error) { return span{size, toEnd}, unix.Ftruncate(fd, size) }
}

// write changes a file's content by f, under its lock. open is what it is open by; nil: nothing.
func (n *node) write(ctx context.Context, open fs.FileHandle, f edit) syscall.Errno {
	h, _ := open.(*handle)
	if n.orphan() {
		return h.writeOpen(f)
	}
	if h != nil && h.isLost() {
		return syscall.EIO
	}
	wait := n.m.o.WriteWait
	if h != nil && h.hasty {
		wait = min(wait, hastyWait)
	}
	ctx, cancel := patient(ctx, wait)
	defer cancel()
	w, errno := n.begin(ctx, false, func() (Hold, syscall.Errno) { return n.m.hold(ctx, Claim{Paths: []string{n.path()}}) })
	if errno != 0 {
		if errno == syscall.EIO && h != nil {
			h.lose()
		}
		return errno
	}
	defer n.end(w, restTime)
	fd, errno := w.open(n)
	if errno != 0 {
		return errno
	}
	defer w.done()
	changed, err := f(fd)
	if err == nil {
		err = losePrivileges(ctx, fd)
	}
	n.m.o.Folder.Written(fd, changed.start, changed.end)
	return errnoOf(err)
}

// losePrivileges takes the bits from a file that give who executes it another's rights: a user has changed it. The kernel sees to that only where this
// process is no more than a user, too.
func losePrivileges(ctx context.Context, fd int) error {
	caller, ok := fuse.FromContext(ctx)
	if !ok || caller.Uid == 0 || os.Geteuid() != 0 {
		return nil
	}
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return err
	}
	lost := st.Mode & unix.S_ISUID
	if st.Mode&unix.S_IXGRP != 0 {
		lost |= st.Mode & unix.S_ISGID
	}
	if lost == 0 {
		return nil
	}
	return unix.Fchmod(fd, st.Mode&0o7777&^lost)
}

// open returns the store's file, open for writing: what stands at the path now that the lock is had.
func (w *writing) open(n *node) (int, syscall.Errno) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.fd < 0 {
		if fd, err := n.m.store.Open(n.path(), unix.O_RDONLY, 0); err == nil {
			n.m.o.Folder.Opens(fd)
			unix.Close(fd)
		}
		fd, err := n.m.store.Open(n.path(), unix.O_RDWR, 0)
		if err == syscall.EACCES {
			fd, err = n.m.store.Open(n.path(), unix.O_WRONLY, 0)
		}
		if err != nil {
			return -1, errnoOf(err)
		}
		w.fd = fd
	}
	w.busy++
	return w.fd, 0
}

func (w *writing) done() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.busy--
}

// writeOpen is write for a file that has lost its names.
func (h *handle) writeOpen(f edit) syscall.Errno {
	if h == nil {
		return syscall.ENOENT
	}
	h.mu.RLock()
	defer h.mu.RUnlock()
	fd, err := unix.Open("/proc/self/fd/"+strconv.Itoa(h.fd), unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return errnoOf(err)
	}
	defer unix.Close(fd)
	changed, err := f(fd)
	h.n.m.o.Folder.Written(fd, changed.start, changed.end) // it may have another name elsewhere
	return errnoOf(err)
}

func (h *handle) isLost() bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.lost
}

func (h *handle) lose() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lost = true
}

// A turn is a mutex for which one can cease to wait.
type turn chan struct{}

func (t turn) lock(ctx context.Context) error {
	select {
	case t <- struct{}{}:
		return nil
	default: // a context that nobody waits for costs less
	}
	select {
	case t <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (t turn) unlock() { <-t }
