package fusefs

import (
	"context"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// A handle is a file that a program has open. The store's file is open for reading alone, whatever was asked for: one that is open for writing holds up
// what peers have changed.
type handle struct {
	n      *node
	number uint64 // no other open file of this mount ever has it
	append bool
	hasty  bool // O_NONBLOCK: it does not wait for another node's lock

	mu     sync.RWMutex
	fd     int
	inode  uint64
	stood  version // when it was opened
	coming Coming  // nil: all of the file is here
	lost   bool    // a lock was lost while this one wrote: it is to write no more
}

var (
	_ fs.NodeOpener    = (*node)(nil)
	_ fs.NodeFsyncer   = (*node)(nil)
	_ fs.FileReader    = (*handle)(nil)
	_ fs.FileWriter    = (*handle)(nil)
	_ fs.FileFlusher   = (*handle)(nil)
	_ fs.FileFsyncer   = (*handle)(nil)
	_ fs.FileReleaser  = (*handle)(nil)
	_ fs.FileAllocater = (*handle)(nil)
	_ fs.FileLseeker   = (*handle)(nil)
)

func (n *node) Open(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	p := n.path()
	if flags&unix.O_ACCMODE != unix.O_RDONLY && ours(p) {
		return nil, 0, syscall.EPERM
	}
	coming, err := n.come(ctx, p, flags)
	if err != nil {
		return nil, 0, errnoOf(err)
	}
	if coming != nil {
		return n.openComing(coming, flags)
	}
	h, how, errno := n.open(p, flags)
	if errno != 0 {
		return nil, 0, errno
	}
	if flags&unix.O_TRUNC != 0 {
		if errno := n.write(ctx, h, truncate(0)); errno != 0 {
			h.Release(ctx)
			return nil, 0, errno
		}
	}
	return h, how, 0
}

// A version tells contents of a file apart. Who writes sets no ctime.
type version struct {
	inode        uint64
	size         int64
	mtime, ctime unix.Timespec
}

// versionTick is longer than the clocks of file systems need to go on: two changes within it may look alike.
const versionTick = 50 * time.Millisecond

func versionOf(st *unix.Stat_t) version {
	if time.Since(time.Unix(st.Ctim.Unix())) < versionTick {
		return version{}
	}
	return version{st.Ino, st.Size, st.Mtim, st.Ctim}
}

// open opens the store's file. The kernel has checked that the program may. how tells it what to do with its pages.
func (n *node) open(p string, flags uint32) (h *handle, how uint32, errno syscall.Errno) {
	h = n.newHandle(flags)
	if errno := h.openAt(p); errno != 0 {
		return nil, 0, errno
	}
	return h, n.opens(h, flags), 0
}

func (n *node) newHandle(flags uint32) *handle {
	return &handle{n: n, number: n.m.handles.Add(1), append: flags&unix.O_APPEND != 0, hasty: flags&unix.O_NONBLOCK != 0}
}

// opens takes in one more handle, and returns what the kernel is to do with its pages: what it has read of the file it
// keeps if that has not changed since.
func (n *node) opens(h *handle, flags uint32) (how uint32) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.opened++
	if n.opened == 1 {
		n.inode = h.inode
		n.m.opens(n)
	} else if n.inode != h.inode {
		n.m.follow(n, h.inode)
	}
	if n.read == h.stood && n.read != (version{}) {
		how = fuse.FOPEN_KEEP_CACHE
	}
	if flags&unix.O_ACCMODE == unix.O_WRONLY { // nobody reads or maps through this one: no copy, and no look at attributes
		how |= fuse.FOPEN_DIRECT_IO
	}
	n.read = h.stood
	return how
}

// openAt opens what stands at a path. A file that may only be written can be stat'ed alone, until something is written.
func (h *handle) openAt(p string) syscall.Errno {
	fd, err := h.n.m.store.Open(p, unix.O_RDONLY, 0)
	if err == syscall.EACCES {
		fd, err = h.n.m.store.Open(p, unix.O_PATH, 0)
	}
	if err != nil {
		return errnoOf(err)
	}
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		unix.Close(fd)
		return errnoOf(err)
	}
	h.endComing()
	h.fd, h.inode, h.stood = fd, st.Ino, versionOf(&st)
	return 0
}

// orphan tells whether the file has lost its names, and goes on for those who have it open.
func (n *node) orphan() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.gone {
		return true
	}
	_, parent := n.Parent()
	return parent == nil && !n.IsRoot()
}

// follow has the handle go on with what stands at its path now, if that is another file: a peer's version, or what a program in the plain folder has
// put there.
func (h *handle) follow() {
	if h.n.orphan() {
		return
	}
	p := h.n.path()
	var st unix.Stat_t
	if h.n.m.store.Stat(p, &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFREG {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if st.Ino == h.inode || h.coming != nil {
		return
	}
	old := h.fd
	if h.openAt(p) == 0 {
		unix.Close(old)
		h.n.goesOn(&st)
	}
}

func (h *handle) Read(ctx context.Context, dest []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	if errno := h.await(ctx, off, len(dest)); errno != 0 {
		return nil, errno
	}
	h.mu.RLock()
	defer h.mu.RUnlock()
	if h.coming == nil {
		if answer := splice(h.fd, off, len(dest)); answer != nil {
			return answer, 0
		}
	}
	done := 0
	for done < len(dest) {
		n, err := unix.Pread(h.fd, dest[done:], off+int64(done))
		if err == syscall.EINTR {
			continue
		}
		if err != nil {
			return nil, errnoOf(err)
		}
		if n == 0 {
			break
		}
		done += n
	}
	if h.coming != nil {
		done = addHole(h.coming, dest, off, done)
	}
	return fuse.ReadResultVector([][]byte{dest[:done]}), 0 // for other bytes in memory go-fuse prepares a pipe first
}

func (h *handle) Write(ctx context.Context, data []byte, off int64) (written uint32, errno syscall.Errno) {
	errno = h.n.write(ctx, h, func(fd int) (span, error) {
		if h.append { // the kernel's offset is of the size that it remembers
			end, err := unix.Seek(fd, 0, unix.SEEK_END)
			if err != nil {
				return span{}, err
			}
			off = end
		}
		all := span{off, off + int64(len(data))}
		for len(data) > 0 {
			n, err := unix.Pwrite(fd, data, off)
			if err == syscall.EINTR {
				continue
			}
			if err != nil {
				if written > 0 {
					return all, nil
				}
				return all, err
			}
			written, off, data = written+uint32(n), off+int64(n), data[n:]
		}
		return all, nil
	})
	return written, errno
}

func (h *handle) Allocate(ctx context.Context, off, size uint64, mode uint32) syscall.Errno {
	return h.n.write(ctx, h, func(fd int) (span, error) {
		changed := span{int64(off), int64(off + size)}
		if mode&^(unix.FALLOC_FL_KEEP_SIZE|unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_ZERO_RANGE) != 0 { // what follows may move
			changed.end = toEnd
		}
		return changed, unix.Fallocate(fd, mode, int64(off), int64(size))
	})
}

func (h *handle) Lseek(_ context.Context, off uint64, whence uint32) (uint64, syscall.Errno) {
	h.follow()
	h.mu.RLock()
	defer h.mu.RUnlock()
	if h.coming != nil {
		return seekComing(h.coming, off, whence)
	}
	n, err := unix.Seek(h.fd, int64(off), int(whence))
	return uint64(max(n, 0)), errnoOf(err)
}

// Flush comes with each close of a descriptor: what was written so far is complete, and the locks of the process that
// closes it end.
func (h *handle) Flush(ctx context.Context) syscall.Errno {
	if c, ok := ctx.(*fuse.Context); ok {
		if owner, ok := h.n.m.owners.Load(c.Cancel); ok {
			h.n.unlockOwner(owner.(uint64))
		}
	}
	if h.n.closeWriter() && !h.n.orphan() {
		h.n.m.o.Folder.Wrote(h.n.path())
	}
	return 0
}

// Fsync implements fs.NodeFsyncer. Of a directory only the names are to be safe, on this disk: of a file in it, who needs that syncs the file.
func (n *node) Fsync(ctx context.Context, f fs.FileHandle, flags uint32) syscall.Errno {
	if h, ok := f.(*handle); ok {
		return h.Fsync(ctx, flags)
	}
	open := func() (int, error) { return n.m.store.Open(n.path(), unix.O_RDONLY|unix.O_DIRECTORY, 0) }
	if n.IsRoot() {
		open = func() (int, error) { return unix.Open(n.m.o.Store, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0) }
	}
	fd, err := open()
	if err != nil {
		return errnoOf(err)
	}
	defer unix.Close(fd)
	return errnoOf(unix.Fsync(fd))
}

// Fsync returns when what was written is safe: on this disk, and where the folder wants it.
func (h *handle) Fsync(ctx context.Context, _ uint32) syscall.Errno {
	h.mu.RLock()
	err := unix.Fsync(h.fd)
	h.mu.RUnlock()
	if err != nil {
		return errnoOf(err)
	}
	if h.n.orphan() {
		return 0
	}
	h.n.closeWriter()
	ctx, cancel := patient(ctx, h.n.m.o.WriteWait)
	defer cancel()
	return errnoOf(h.n.m.o.Folder.Sync(ctx, h.n.path()))
}

func (h *handle) Release(context.Context) syscall.Errno {
	h.n.unlockHandle(h)
	h.mu.Lock()
	unix.Close(h.fd)
	h.endComing()
	h.mu.Unlock()
	h.n.mu.Lock()
	h.n.opened--
	last := h.n.opened == 0
	if last {
		h.n.m.closes(h.n)
	}
	h.n.mu.Unlock()
	if last {
		h.n.endRest()
	}
	return 0
}

// OnForget is called when the kernel knows the node no more.
func (n *node) OnForget() {
	n.m.forget(n.StableAttr().Ino)
	n.unwatch()
}
