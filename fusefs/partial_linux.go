//go:build !386 && !arm

package fusefs

import (
	"cmp"
	"context"
	"os"
	"sync/atomic"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"resonate/pkg/fs/safefs"
)

// This file lets programs use a remote file before it is downloaded. The node's file then has a download, which goes
// through these states:
//
//   - Postponed: the file is open, and nothing is fetched until a request needs content.
//   - Running: the descriptor is that of the temporary file, and each read waits for its own bytes.
//   - Over: the next read switches the node to the file on disk (endDownload).
//
// The switch happens only if the file on disk is the same version (became), so that unrelated contents are never mixed.

// A download is a version of a file that is being fetched.
type download struct {
	PartialFile
	stat   unix.Statx_t
	failed atomic.Bool // a read has failed, and no edit has followed
	// emptied says that the mount truncates the file, so its handles may switch to whatever file is put on disk.
	emptied bool

	changed atomic.Pointer[unix.Statx_t] // stat with the metadata that a program has set since, or nil

	// arrivesAt is the path of a peer's new version that was already arriving (partialread_linux.go). It is "" for a
	// download on demand.
	arrivesAt string
	placed    bool // that version is on disk; guarded by the mutex of the node
}

// shown returns the attributes that programs see during the download.
func (d *download) shown() unix.Statx_t { return *cmp.Or(d.changed.Load(), &d.stat) }

// showMetadata updates the attributes of an open download after a program has changed the remote file's mode or mtime.
func (n *node) showMetadata(path string) {
	var st unix.Statx_t
	if !n.isOpen() || !n.m.statRemote(path, &st) {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.file != nil && n.file.download != nil && n.file.download.stat.Size == st.Size {
		n.file.download.changed.Store(&st)
	}
}

// became reports whether st describes the version that d fetches, so that its readers may switch to that file.
func (d *download) became(st *unix.Statx_t) bool {
	if d.arrivesAt != "" && !isRemote(st) { // an older version on disk may look alike: see arrived
		return false
	}
	mtime := d.shown().Mtime
	sameTime := st.Mtime.Sec == mtime.Sec && (!isRemote(st) || st.Mtime.Nsec == mtime.Nsec) // a disk may round it
	return st.Size == d.stat.Size && sameTime || d.emptied
}

// postponed is the PartialFile of a version that is fetched when it is first read. Its value is the size.
type postponed int64

func (postponed) File() *os.File                                     { return nil }
func (p postponed) Size() int64                                      { return int64(p) }
func (postponed) Await(context.Context, int64, int64) error          { return errNotDownloaded }
func (postponed) ReadAt(context.Context, []byte, int64) (int, error) { return 0, errNotDownloaded }
func (postponed) Over() bool                                         { return false }
func (postponed) Close()                                             {}

// postpone returns the download of a version that is not fetched yet.
func postpone(st unix.Statx_t) *download { return &download{PartialFile: postponed(st.Size), stat: st} }

func (d *download) isPostponed() bool {
	if d == nil {
		return false
	}
	_, is := d.PartialFile.(postponed)
	return is
}

// readFrom makes the handles of n read from the download d. It closes d if it fails. The caller holds n.mu.
func (n *node) readFrom(d *download) error {
	fd, err := d.descriptor()
	if err != nil {
		d.Close()
		return err
	}
	if n.file != nil {
		n.file.release()
	}
	n.file = newFile(safefs.Ref(fd), true)
	n.file.download = d
	return nil
}

// fetchAhead begins to download the file of n. It returns nil if that is on disk.
func (n *node) fetchAhead(request *fuse.Context) (*download, error) {
	d := new(download)
	p, err := n.path()
	if err != nil || !n.m.statRemote(p, &d.stat) {
		return nil, nil
	}
	ctx, cancel := withLazyTimeout(request, downloadTimeout)
	defer cancel()
	if d.PartialFile, err = n.m.o.Folder.FetchAhead(ctx, p); err != nil {
		return nil, notSupplied(err)
	}
	if d.PartialFile == nil {
		return nil, nil
	}
	d.stat.Size = uint64(d.Size())
	return d, nil
}

// openPartial opens a file that is not downloaded, before all of it is there. It returns nil if the file is on disk, or
// is open already.
func (n *node) openPartial(request *fuse.Context, flags uint32, out *fuse.OpenOut) (*handle, error) {
	return n.openRemote(request, flags, out, func() (*download, error) {
		edits := n.remoteEdits.Load()
		d, err := n.fetchAhead(request)
		if d != nil && !d.begins(request) { // a peer may have overwritten it, and then openRemote takes the new version
			n.awaitEdit(edits)
		}
		return d, err
	})
}

// begins waits for the first byte of a download, and reports whether it has come.
func (d *download) begins(request *fuse.Context) bool {
	if d.File() == nil { // a peer has just confirmed that it has the content
		return true
	}
	ctx, cancel := withLazyTimeout(request, downloadTimeout)
	defer cancel()
	return d.Await(ctx, 0, 1) == nil
}

// editWait is how long to wait for the announcement of an edit, after a peer has refused to supply the older version.
const editWait = time.Second

// awaitEdit waits up to editWait for n.remoteEdits to differ from edits, and reports whether it does.
func (n *node) awaitEdit(edits uint32) bool {
	for begun := time.Now(); n.remoteEdits.Load() == edits; time.Sleep(editWait / 100) {
		if time.Since(begun) > editWait {
			return false
		}
	}
	return true
}

// openWithoutContent opens a file, and leaves it to later requests to download it.
func (n *node) openWithoutContent(request *fuse.Context, flags uint32, out *fuse.OpenOut) (*handle, error) {
	if h, err := n.openPostponed(request, flags, out); h != nil || err != nil {
		return h, err
	}
	return n.openOrDownload(request, flags&^unix.O_TRUNC, out)
}

// openPostponed opens a file that is not downloaded, and fetches nothing. It returns nil if the file is on disk.
func (n *node) openPostponed(request *fuse.Context, flags uint32, out *fuse.OpenOut) (*handle, error) {
	if !n.m.mayHaveRemote() {
		return nil, nil
	}
	return n.openRemote(request, flags, out, func() (*download, error) {
		var st unix.Statx_t
		p, err := n.path()
		if err != nil || !n.m.statRemote(p, &st) {
			return nil, nil
		}
		n.m.used(p)
		return postpone(st), nil
	})
}

// openRemote opens the download that begin returns, if any. It begins again if a peer has edited the file meanwhile.
func (n *node) openRemote(request *fuse.Context, flags uint32, out *fuse.OpenOut, begin func() (*download, error)) (*handle, error) {
	edits := n.remoteEdits.Load()
	d, err := begin()
	if d == nil {
		return nil, err
	}
	n.mu.Lock()
	if n.file == nil && n.remoteEdits.Load() != edits {
		n.mu.Unlock()
		d.Close()
		return n.openRemote(request, flags, out, begin)
	}
	defer n.mu.Unlock()
	if n.file == nil {
		err = n.readFrom(d)
	} else {
		d.Close()
	}
	if err != nil || n.file.download == nil {
		return nil, err
	}
	return n.addHandle(request, flags, version{}, out), nil
}

// beginPostponed starts the download of f, which was opened without fetching anything. It does nothing if n has
// switched to another file meanwhile.
func (n *node) beginPostponed(request *fuse.Context, f *file) error {
	d, err := n.fetchAhead(request)
	if err != nil {
		return err
	}
	if d == nil {
		if n.endDownload() != nil {
			err = errReplacedUnread
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.file != f:
		err = nil
	case d == nil:
	case f.download.became(&d.stat):
		return n.readFrom(d)
	default:
		err = errReplacedUnread
	}
	if d != nil {
		d.Close()
	}
	return err
}

// emptyPostponed replaces an open file that is not downloaded by an empty one. The caller has the cluster's lock.
func (n *node) emptyPostponed(path string) error {
	if was, err := n.giveUpDownload(); !was || err != nil {
		return err
	}
	return n.m.o.Folder.EmptyRemote(path)
}

// giveUpDownload closes the open download of a file that is about to be truncated, so that its handles switch to the
// truncated file later. It reports whether there was a download.
func (n *node) giveUpDownload() (was bool, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.file == nil || n.file.download == nil {
		return false, nil
	}
	d := postpone(n.file.download.shown())
	d.emptied = true
	return true, n.readFrom(d)
}

// descriptor opens the download's temporary file. An empty one stands in for a file that is not stored.
func (d *download) descriptor() (int, error) {
	if f := d.File(); f != nil {
		return unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	}
	fd, err := unix.MemfdCreate("resonate", unix.MFD_CLOEXEC)
	if err != unix.ENOSYS && err != unix.EPERM {
		return fd, err
	}
	f, err := os.CreateTemp("", "resonate-empty-")
	if err != nil {
		return -1, err
	}
	defer f.Close()
	defer os.Remove(f.Name())
	return unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 0)
}

// acquireFileToRead returns the file that an inode of n shows: the one on disk, if its download has ended.
func (n *node) acquireFileToRead(request *fuse.Context, inode uint64) (*file, error) {
	for !n.lost.Load() {
		f, old, err := n.acquireFileAs(inode)
		switch {
		case err != nil, old, f.download == nil, n.looksEmpty(f):
			return f, err
		case f.download.isPostponed():
			err = n.beginPostponed(request, f)
		case !f.download.Over() || n.endDownload() != nil:
			return f, nil
		}
		if f.release(); err != nil {
			return nil, err
		}
	}
	return nil, errLockLost
}

// readAgain reports whether a failed read of the download f should be retried, because a peer has edited the file and n
// has switched to the new version. edits is the value of n.remoteEdits before the read.
func (n *node) readAgain(request *fuse.Context, f *file, edits uint32) bool {
	if f.download.failed.Load() {
		return false
	}
	if p := f.download.arrivesAt; p != "" && n.m.awaitExpected(request, p) != nil {
		return false
	}
	edited := n.awaitEdit(edits)
	f.download.failed.Store(!edited)
	return edited
}

// read waits for a part of a download, and reads it from its descriptor. A part that does not come is read from peers.
func (d *download) read(request *fuse.Context, fd int, dest []byte, off int64) (done int, err error) {
	ctx, cancel := withLazyTimeout(request, downloadTimeout)
	defer cancel()
	if err = d.Await(ctx, off, int64(len(dest))); err == nil {
		if done, err = readAt(fd, dest, off); err != nil {
			return 0, err
		}
		return addHole(d, dest, off, done), nil
	}
	if ctx.Err() == nil {
		done, err = d.ReadAt(ctx, dest, off)
	}
	switch {
	case err == nil:
		return done, nil
	case ctx.Err() != nil:
		return 0, context.Cause(ctx)
	}
	return 0, notSupplied(err)
}

// endDownload switches the handles of a file that was being downloaded to the file on disk.
func (n *node) endDownload() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.file == nil || n.file.download == nil {
		return nil
	}
	var st unix.Statx_t
	ref, err := n.openByName(unix.O_RDONLY, &st)
	if err != nil {
		return err
	}
	n.file.release()
	n.file = newFile(ref, true)
	return nil
}

// addHole pads a read of a download with zeros beyond the temporary file's end: a final hole is created last.
func addHole(c PartialFile, dest []byte, off int64, done int) int {
	end := int(min(int64(len(dest)), c.Size()-off))
	if done >= end {
		return done
	}
	clear(dest[done:end])
	return end
}

// seekPartial answers SEEK_DATA and SEEK_HOLE for a file that is being downloaded. Its holes are not known yet, so it
// treats all of it as data.
func seekPartial(c PartialFile, off uint64, whence uint32) (uint64, error) {
	switch size := uint64(c.Size()); {
	case off >= size:
		return 0, unix.ENXIO
	case whence == unix.SEEK_HOLE:
		return size, nil
	}
	return off, nil
}
