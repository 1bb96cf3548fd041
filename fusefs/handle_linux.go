//go:build !386 && !arm

package fusefs

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"resonate/fusefs/incidents"
	"resonate/pkg/fs/safefs"
)

// This file opens, reads, flushes, syncs and closes files. Opening a file for writing takes no lock: the first write
// does (write_linux.go). The exceptions are an open with O_TRUNC (rewrite_linux.go), and one that creates a file
// (names_linux.go).

// A handle is a file that a program has open.
type handle struct {
	n      *node
	number uint64     // no other handle of this mount ever has it
	opener uint32     // the thread that has opened it
	owner  fuse.Owner // of that thread
	flags  uint32     // of the open
	writes bool
	since  time.Time
	cached bool // the kernel has kept its pages at the open

	inode uint64 // the kernel's inode that it belongs to; guarded by the mutex of n
	// sections has the programs' locks that applied when it was opened with O_TRUNC. n.rewrite.mu guards it.
	sections []*writeState

	readAt   atomic.Int64 // when it last read from disk, in ns since 1970
	readUpTo atomic.Int64
	locks    atomic.Bool // a lock was asked for through it
	unlocked atomic.Bool // the close of another descriptor has ended its lock, and it has not locked or unlocked since
	blank    atomic.Bool // it has created the file, and has not written yet
	// wrote says that it has written since one of its descriptors was last closed.
	wrote    atomic.Bool
	rewrites atomic.Bool // it was opened with O_TRUNC, and that rewrite is not over
	failed   atomic.Bool // its last change could not truncate the file
}

// asOpener returns a request context with the identity of the thread that opened h, for work outside any request.
func (h *handle) asOpener() *fuse.Context {
	return &fuse.Context{Owner: h.owner, Pid: h.opener}
}

// openHandles returns the handles of a node.
func (n *node) openHandles() []*handle {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.handles)
}

// handles is the table of open handles.
type handles struct {
	mu   sync.RWMutex
	last uint64
	open map[uint64]*handle
}

func (t *handles) add(h *handle) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open == nil {
		t.open = make(map[uint64]*handle)
	}
	t.last++
	h.number, t.open[t.last] = t.last, h
}

func (t *handles) get(number uint64) *handle {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.open[number]
}

func (t *handles) all() []*handle {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Collect(maps.Values(t.open))
}

func (t *handles) remove(h *handle) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.open, h.number)
}

// A version identifies one content of a file. No program can set the ctime.
type version struct {
	inode, size  uint64
	mtime, ctime unix.StatxTimestamp
}

// versionTick is longer than a tick of a file system's clock: two changes within it may look alike.
const versionTick = 50 * time.Millisecond

// versionOf returns the version that st describes. It returns the zero version, which never matches, for a remote file,
// and for one that has changed too recently for its ctime to be trusted.
func versionOf(st *unix.Statx_t) version {
	if isRemote(st) || time.Since(time.Unix(st.Ctime.Sec, int64(st.Ctime.Nsec))) < versionTick {
		return version{}
	}
	return version{st.Ino, st.Size, st.Mtime, st.Ctime}
}

// Open implements fuse.RawFileSystem. The kernel has checked that the program may open the file.
//
// An open normally takes no hold (the cluster's lock), even for writing: the first write does, in node.write. Only an
// open with O_TRUNC takes one (beginRewrite), and an open that needs no content takes one for a moment if a large
// version is still arriving (awaitArriving). The kernel sends the creation of a file to Create instead.
func (s *server) Open(cancel <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	for ctx := request(cancel, &in.InHeader); ; {
		if err := s.node(in.NodeId).open(ctx, in.NodeId, in.Flags, out); !s.retriesAfterOutage(ctx, err) {
			return s.answer(in.NodeId, err)
		}
	}
}

// open opens the file. inode is the kernel's ID for it, which may be an older one (readersnapshot_linux.go).
func (n *node) open(ctx *fuse.Context, inode uint64, flags uint32, out *fuse.OpenOut) error {
	access := flags & unix.O_ACCMODE
	_, parent, name := n.lastSeen()
	if access != unix.O_RDONLY && parent != nil && parent.isMarker() {
		return unix.EPERM
	}
	if n.isLostFor(ctx, access != unix.O_RDONLY) {
		return n.m.stale.note(name)
	}
	repeated := n.m.stale.isRepeat(ctx.Pid, n)
	h, err := n.awaitNewest(ctx, flags, repeated, out)
	if err != nil {
		return err
	}
	if inode != n.inode() && !repeated { // the kernel looks the name up again, and finds the newest inode
		if h != nil {
			h.release()
		}
		n.m.stale.found(ctx.Pid, n)
		return n.m.stale.note(name)
	}
	switch {
	case h != nil:
	case flags&unix.O_TRUNC != 0:
		h, err = n.openToRewrite(ctx, flags, out)
	case needsNoContent(flags):
		h, err = n.openWithoutContent(ctx, flags, out)
	default:
		h, err = n.openOrDownload(ctx, flags, out)
	}
	if err != nil {
		return err
	}
	h.openedAs(inode, out)
	if access == unix.O_RDONLY && flags&unix.O_TRUNC == 0 && !n.ranged.Load() { // a close would release no lock
		out.OpenFlags |= fuse.FOPEN_NOFLUSH
	}
	return nil
}

// openLocal opens a file that is on disk. It also accepts a running download, but only for reading.
func (n *node) openLocal(ctx *fuse.Context, flags uint32, out *fuse.OpenOut) (*handle, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var st unix.Statx_t
	f, err := n.openFile(&st)
	if err != nil {
		return nil, err
	}
	switch access := flags & unix.O_ACCMODE; {
	case f.download != nil && access != unix.O_RDONLY:
		err = errNotDownloaded
	case access != unix.O_WRONLY:
		err = f.makeReadable()
	}
	if err != nil {
		if f != n.file {
			f.release()
		}
		return nil, err
	}
	n.file = f
	return n.addHandle(ctx, flags, versionOf(&st), out), nil
}

// openFile returns the file that n has, or opens one. The caller holds the mutex.
func (n *node) openFile(st *unix.Statx_t) (*file, error) {
	if n.file != nil {
		return n.file, n.file.stat(st)
	}
	ref, err := n.openByName(unix.O_RDONLY, st)
	readable := err == nil
	if err == unix.EACCES {
		ref, err = n.openByName(unix.O_PATH, st)
	}
	if err != nil {
		return nil, err
	}
	return newFile(ref, readable), nil
}

// openCreated returns the first handle of a new file, and takes ownership of writer, the descriptor that created it.
// The replica does not publish the file until writer is closed.
func (n *node) openCreated(ctx *fuse.Context, writer safefs.Ref, st *unix.Statx_t, flags uint32, out *fuse.OpenOut) (*handle, error) {
	ref, err := writer.Reopen(unix.O_RDONLY)
	readable := err == nil
	if err == unix.EACCES {
		ref, err = writer.Reopen(unix.O_PATH)
	}
	if err != nil {
		writer.Close()
		return nil, err
	}
	f := newFile(ref, readable)
	f.writer, f.keeps = writer, st.Mode&unix.S_IWUSR == 0
	if flags&unix.O_ACCMODE != unix.O_WRONLY {
		if err := f.makeReadable(); err != nil {
			f.release()
			return nil, err
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.file != nil { // a request that follows an ESTALE has opened it
		n.file.release()
	}
	n.file = f
	h := n.addHandle(ctx, flags, version{}, out)
	h.blank.Store(true)
	return h, nil
}

// addHandle registers a new handle. now is the file's current version: if the kernel's cached pages are of that
// version, it may keep them. The caller holds n.mu.
func (n *node) addHandle(ctx *fuse.Context, flags uint32, now version, out *fuse.OpenOut) *handle {
	h := &handle{
		n: n, opener: ctx.Pid, owner: ctx.Owner, flags: flags, writes: flags&unix.O_ACCMODE != unix.O_RDONLY, since: time.Now(),
		cached: n.read == now && now != (version{}), inode: n.inode(),
	}
	n.m.handles.add(h)
	n.handles = append(n.handles, h)
	if n.opened++; h.writes {
		n.writers++
	}
	out.Fh = h.number
	if h.cached {
		out.OpenFlags |= fuse.FOPEN_KEEP_CACHE
	}
	if flags&unix.O_ACCMODE == unix.O_WRONLY { // nothing is read or mapped through it: no page cache, and no stat
		out.OpenFlags |= fuse.FOPEN_DIRECT_IO
	} else {
		n.paged.Store(true)
	}
	n.read = now
	return h
}

// Release implements fuse.RawFileSystem.
func (s *server) Release(_ <-chan struct{}, in *fuse.ReleaseIn) { s.handles.get(in.Fh).release() }

func (h *handle) release() {
	n := h.n
	h.endRewrite()
	if own := func(l rangeLock) bool { return l.by == h.number }; n.hasLock(own) {
		_ = n.finishRewritesUnder(h.asOpener()) // a rewrite that fails is retried when its file is closed
		n.unlockAll(own)
	}
	n.m.handles.remove(h)
	n.mu.Lock()
	n.handles = slices.DeleteFunc(n.handles, func(o *handle) bool { return o == h })
	n.reviewKept()
	n.mu.Unlock()
	if h.blank.Load() {
		n.publish()
	}
	n.closed(h.writes)
}

// closed records that a handle was closed.
func (n *node) closed(writer bool) {
	n.mu.Lock()
	if n.opened--; writer {
		n.writers--
	}
	last, lastWriter := n.opened == 0, writer && n.writers == 0
	if last {
		n.file.release()
		n.file = nil
		n.paged.Store(false)
	}
	n.mu.Unlock()
	if lastWriter {
		n.closeWriter()
	}
	if last || lastWriter {
		n.releaseIfIdle()
	}
}

// Read implements fuse.RawFileSystem.
func (s *server) Read(cancel <-chan struct{}, in *fuse.ReadIn, dest []byte) (fuse.ReadResult, fuse.Status) {
	off, n := int64(in.Offset), s.node(in.NodeId)
	edits := n.remoteEdits.Load()
	ctx := request(cancel, &in.InHeader)
	f, err := n.acquireFileToRead(ctx, in.NodeId)
	if s.retriesAfterOutage(ctx, err) {
		return s.Read(cancel, in, dest)
	}
	if err != nil {
		return nil, s.answer(in.NodeId, err)
	}
	if n.looksEmpty(f) {
		f.release()
		return fuse.ReadResultVector(nil), fuse.OK
	}
	if h := s.handles.get(in.Fh); h != nil {
		h.noteRead(off + int64(len(dest)))
	}
	if f.download == nil && len(dest) >= minSplice {
		return splice(f, off, len(dest)), fuse.OK
	}
	defer f.release()
	var done int
	if f.download != nil {
		done, err = f.download.read(ctx, int(f.ref), dest, off)
		if s.retriesAfterOutage(ctx, err) || errors.Is(err, unix.EIO) && n.readAgain(ctx, f, edits) {
			return s.Read(cancel, in, dest)
		}
	} else {
		done, err = readAt(int(f.ref), dest, off)
	}
	if err != nil {
		return nil, s.answer(in.NodeId, err)
	}
	return fuse.ReadResultVector([][]byte{dest[:done]}), fuse.OK // for other bytes in memory go-fuse prepares a pipe first
}

// readAt fills dest, unless the file ends before.
func readAt(fd int, dest []byte, off int64) (done int, err error) {
	for done < len(dest) {
		n, err := unix.Pread(fd, dest[done:], off+int64(done))
		switch {
		case err == unix.EINTR:
		case err != nil || n == 0:
			return done, err
		default:
			done += n
		}
	}
	return done, nil
}

// Lseek implements fuse.RawFileSystem, for holes.
func (s *server) Lseek(_ <-chan struct{}, in *fuse.LseekIn, out *fuse.LseekOut) fuse.Status {
	n := s.node(in.NodeId)
	f, _, err := n.acquireFileAs(in.NodeId)
	if err != nil {
		return s.answer(in.NodeId, err)
	}
	defer f.release()
	if n.looksEmpty(f) {
		return fuse.Status(unix.ENXIO)
	}
	if f.download != nil {
		out.Offset, err = seekPartial(f.download, in.Offset, in.Whence)
		return s.answer(in.NodeId, err)
	}
	if err := f.makeReadable(); err != nil {
		return s.answer(in.NodeId, err)
	}
	at, err := unix.Seek(int(f.ref), int64(in.Offset), int(in.Whence))
	out.Offset = uint64(max(at, 0))
	return s.answer(in.NodeId, err)
}

// Flush implements fuse.RawFileSystem. The kernel sends it for each close of a descriptor. It releases the process's
// fcntl locks on the file, and publishes what was written. It does not publish during a rewrite, or a new file before
// its first write, because shells duplicate and close a descriptor before the command runs.
func (s *server) Flush(cancel <-chan struct{}, in *fuse.FlushIn) fuse.Status {
	n, h := s.node(in.NodeId), s.handles.get(in.Fh)
	if h.noteFlush(in.Pid); !h.blank.Load() && n.rewrite.output.Load() == nil {
		n.publish()
	}
	own := func(l rangeLock) bool { return l.owner == owner{id: in.LockOwner} }
	if !n.hasLock(own) {
		return fuse.OK
	}
	n.noteUnlocked(own, h)
	defer n.unlockAll(own)
	ctx := request(cancel, &in.InHeader)
	return s.answer(in.NodeId, errors.Join(n.finishRewritesUnder(ctx), n.sendNames(ctx)))
}

// publish closes the idle descriptor for writes, and tells the replica to scan the file, so that what was written so
// far can be sent. It does not wait, and releases no lock.
func (n *node) publish() {
	if !n.closeWriter() {
		return
	}
	if p := n.writtenAt(); p != "" {
		n.m.o.Folder.Wrote(p)
	}
}

// Fsync implements fuse.RawFileSystem. It returns when what was written is on this disk, and Folder.Sync has returned.
func (s *server) Fsync(cancel <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	return s.answer(in.NodeId, s.node(in.NodeId).sync(request(cancel, &in.InHeader)))
}

func (n *node) sync(request *fuse.Context) error {
	sections, err := n.m.sections(request.Pid, n)
	if err != nil {
		return err
	}
	if err := n.finishRewrite(request); err != nil {
		return err
	}
	f, err := n.acquireFile()
	if err != nil {
		return err
	}
	defer f.release()
	if err := f.sync(n.m.o.Folder); err != nil {
		return err
	}
	n.closeWriter()
	p, err := n.path()
	if err != nil || f.download != nil { // the file is deleted or remote, so there is nothing to send
		return n.refuseDisplaced(f)
	}
	done := n.syncsName()
	ctx, cancel := withLazyTimeout(request, max(n.m.o.WriteWait, absentWait))
	defer cancel()
	if err := n.m.send(ctx, sections, p); err != nil {
		return err
	}
	n.dirty.Store(false)
	done()
	return nil
}

// send waits until paths have reached the peers that fsync waits for. sections has the programs' locks under which they
// were changed, whose loss makes it fail.
func (m *Mount) send(ctx context.Context, sections []*writeState, paths ...string) error {
	ctx = incidents.With(ctx, m.o.Incidents)
	for some := range slices.Chunk(paths, syncBatchSize) {
		if err := m.sendTogether(ctx, sections, some); errors.Is(err, context.DeadlineExceeded) {
			return causedError{unix.EIO, err.Error()}
		} else if err != nil {
			return err
		}
	}
	return nil
}

// syncBatchSize is how many paths share one wait for the peers.
const syncBatchSize = 128

func (m *Mount) sendTogether(ctx context.Context, sections []*writeState, paths []string) error {
	sent := false
	for _, w := range sections {
		if s := w.section(); s != nil {
			if err := s.Sync(ctx, paths); err != nil {
				return err
			}
			sent = true
		}
	}
	if sent {
		return nil
	}
	return m.o.Folder.Sync(ctx, paths)
}

const (
	// maxRequest is how many bytes the kernel reads or writes with one request. With its header, an answer has to fit
	// into a pipe, and users' pipes hold 1 MiB at most.
	maxRequest = 512 << 10
	// minSplice is the length from which a read pays for the system calls of a pipe.
	minSplice = 128 << 10
)

// A spliced is a read result that goes from the disk to the kernel through a pipe, which saves a copy. It keeps a
// reference to the file until it is sent, because the node may switch to a peer's version meanwhile.
type spliced struct {
	fuse.ReadResult
	f      *file
	offset int64
}

func splice(f *file, offset int64, size int) fuse.ReadResult {
	return &spliced{fuse.ReadResultFd(uintptr(f.ref), offset, size), f, offset}
}

// Seekable tells go-fuse the descriptor and the range to splice from.
func (s *spliced) Seekable() (fd uintptr, offset int64, size int) {
	return uintptr(s.f.ref), s.offset, s.Size()
}

// Done implements fuse.ReadResult.
func (s *spliced) Done() { s.f.release() }
