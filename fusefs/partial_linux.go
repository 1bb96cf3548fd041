package fusefs

import (
	"context"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"resonate/beneath"
)

// A large file can be read while it is downloaded: the node opens the download's temporary file, and each read waits
// for its part.

// A download is a version of a file that is being fetched.
type download struct {
	Coming
	stat unix.Statx_t
}

// became reports whether st describes that version. Any other must not be mixed with what was read of it.
func (d *download) became(st *unix.Statx_t) bool {
	sameTime := st.Mtime.Sec == d.stat.Mtime.Sec && (!isFar(st) || st.Mtime.Nsec == d.stat.Mtime.Nsec) // a disk may round it
	return st.Size == d.stat.Size && sameTime
}

// openPartial opens a file that is not downloaded, before all of it is there. It returns nil if the file is in the
// store.
func (n *node) openPartial(request *fuse.Context, flags uint32, out *fuse.OpenOut) (*handle, error) {
	d := new(download)
	p, err := n.path()
	if err != nil || !n.m.statFar(p, &d.stat) {
		return nil, nil
	}
	ctx, cancel := patient(request, openTime)
	defer cancel()
	if d.Coming, err = n.m.o.Far.FetchAhead(ctx, p); err != nil {
		return nil, unix.EIO
	}
	if d.Coming == nil {
		return nil, nil
	}
	d.stat.Size = uint64(d.Size())
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.file != nil {
		d.Close()
		return nil, nil
	}
	fd, err := d.descriptor()
	if err != nil {
		d.Close()
		return nil, err
	}
	n.file = newFile(beneath.Ref(fd), true)
	n.file.download = d
	return n.addHandle(request, flags, version{}, out), nil
}

// descriptor opens the download's temporary file. An empty one stands in for a file that is not stored.
func (d *download) descriptor() (int, error) {
	if f := d.File(); f != nil {
		return unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	}
	return unix.MemfdCreate("resonate", unix.MFD_CLOEXEC)
}

// reachToRead returns the file of a node: the one in the store, if its download has ended.
func (n *node) reachToRead() (*file, error) {
	if n.lost.Load() {
		return nil, unix.EIO
	}
	f, err := n.reach()
	if err == nil && f.download != nil && f.download.Over() && n.endDownload() == nil {
		f.release()
		return n.reach()
	}
	return f, err
}

// read waits for a part of a download, and reads it from its descriptor. A part that does not come is read from peers.
func (d *download) read(request *fuse.Context, fd int, dest []byte, off int64) (done int, err error) {
	ctx, cancel := patient(request, openTime)
	defer cancel()
	if err = d.Await(ctx, off, int64(len(dest))); err == nil {
		if done, err = readAt(fd, dest, off); err != nil {
			return 0, err
		}
		return addHole(d, dest, off, done), nil
	}
	if stream, ok := d.Coming.(Stream); ok && ctx.Err() == nil {
		done, err = stream.ReadAt(ctx, dest, off)
	}
	switch {
	case err == nil:
		return done, nil
	case ctx.Err() != nil:
		return 0, context.Cause(ctx)
	}
	return 0, unix.EIO
}

// endDownload switches the handles of a file that was being downloaded to the file in the store.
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
func addHole(c Coming, dest []byte, off int64, done int) int {
	end := int(min(int64(len(dest)), c.Size()-off))
	if done >= end {
		return done
	}
	clear(dest[done:end])
	return end
}

// seekPartial is Lseek for a download: which holes it has is not known yet.
func seekPartial(c Coming, off uint64, whence uint32) (uint64, error) {
	switch size := uint64(c.Size()); {
	case off >= size:
		return 0, unix.ENXIO
	case whence == unix.SEEK_HOLE:
		return size, nil
	}
	return off, nil
}
