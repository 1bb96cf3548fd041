//go:build linux && (amd64 || arm64)

package kernel

import "golang.org/x/sys/unix"

// maxSize is the largest file size. It bounds the list of a file's pages.
const maxSize = 16 << 30

func (k *Kernel) read(a args) (int, errno) {
	if f, err := k.file(a.int(0)); err == 0 && f.inotify != nil {
		return f.inotify.read(buffer(a[1], a[2]))
	}
	f, err := k.opened(a.int(0))
	if err != 0 {
		return 0, err
	}
	n, err := f.readAt(buffer(a[1], a[2]), f.offset)
	f.offset += int64(n)
	return n, err
}

func (f *file) pread(a args) (int, errno) { return f.readAt(buffer(a[1], a[2]), int64(a[3])) }

func (f *file) readAt(b []byte, offset int64) (int, errno) {
	n := f.link.node
	switch {
	case offset < 0:
		return 0, unix.EINVAL
	case !f.reads():
		return 0, unix.EBADF
	case n.isDir():
		return 0, unix.EISDIR
	}
	b = b[:max(0, min(int64(len(b)), n.size-offset))]
	n.readAt(b, offset, f.flags&unix.O_DIRECT != 0)
	f.noteRead()
	return len(b), 0
}

// noteRead sets the access time as relatime does. It is not journaled.
func (f *file) noteRead() {
	if n := f.link.node; f.flags&unix.O_NOATIME == 0 && !n.disk.options.NoATime && n.atime <= max(n.mtime, n.ctime) {
		n.atime = n.disk.now()
	}
}

func (f *file) write(a args) (int, errno) {
	offset := f.appendOr(f.offset)
	n, err := f.writeAt(buffer(a[1], a[2]), offset)
	if n > 0 {
		f.offset = offset + int64(n)
	}
	return n, err
}

func (f *file) pwrite(a args) (int, errno) {
	return f.writeAt(buffer(a[1], a[2]), f.appendOr(int64(a[3])))
}

// appendOr returns the offset of a write. With O_APPEND that is the end of the file, on Linux even for pwrite(2).
func (f *file) appendOr(offset int64) int64 {
	if f.flags&unix.O_APPEND != 0 {
		return f.link.node.size
	}
	return offset
}

func (f *file) writeAt(b []byte, offset int64) (int, errno) {
	n := f.link.node
	switch {
	case offset < 0:
		return 0, unix.EINVAL
	case !f.writes():
		return 0, unix.EBADF
	case len(b) == 0:
		return 0, 0
	case offset > maxSize-int64(len(b)):
		return 0, unix.EFBIG
	case n.disk.oneIn(n.disk.faults.Writes):
		return 0, unix.EIO
	}
	n.modify()
	written := n.writeAt(b, offset)
	if written == 0 {
		return 0, unix.ENOSPC
	}
	f.notify(unix.IN_MODIFY)
	if f.flags&unix.O_DSYNC != 0 {
		if _, err := f.fsync(args{}); err != 0 {
			return 0, err
		}
	}
	return written, 0
}

func (f *file) lseek(a args) (int, errno) {
	n, offset := f.link.node, int64(a[1])
	switch whence := a.int(2); whence {
	case unix.SEEK_SET:
	case unix.SEEK_CUR:
		offset += f.offset
	case unix.SEEK_END:
		offset += n.size
	case unix.SEEK_DATA, unix.SEEK_HOLE:
		if offset < 0 || offset >= n.size {
			return 0, unix.ENXIO
		}
		for offset < n.size && n.isHole(offset/pageSize) != (whence == unix.SEEK_HOLE) {
			offset = min(n.size, offset-offset%pageSize+pageSize)
		}
		if offset == n.size && whence == unix.SEEK_DATA {
			return 0, unix.ENXIO
		}
	default:
		return 0, unix.EINVAL
	}
	if offset < 0 {
		return 0, unix.EINVAL
	}
	f.offset = offset
	return int(offset), 0
}

func (f *file) ftruncate(a args) (int, errno) {
	switch size := int64(a[1]); {
	case size < 0 || !f.writes():
		return 0, unix.EINVAL
	case size > maxSize:
		return 0, unix.EFBIG
	}
	f.link.resize(int64(a[1]))
	return 0, 0
}

func truncate(l *link, a args) (int, errno) {
	switch size, err := int64(a[1]), l.node.permit(unix.W_OK); {
	case l.node.isDir():
		return 0, unix.EISDIR
	case size < 0 || !l.node.is(unix.S_IFREG):
		return 0, unix.EINVAL
	case err != 0:
		return 0, err
	case size > maxSize:
		return 0, unix.EFBIG
	}
	l.node.breakLeases(true, true)
	l.resize(int64(a[1]))
	return 0, 0
}

func (l *link) resize(size int64) {
	l.node.modify()
	l.node.setSize(size)
	l.notify(unix.IN_MODIFY, false)
}

// fallocate reserves space from the start of the file to the end of the range. That costs no memory.
func (f *file) fallocate(a args) (int, errno) {
	n, mode, offset, length := f.link.node, a.int(1), int64(a[2]), int64(a[3])
	switch {
	case offset < 0 || length <= 0:
		return 0, unix.EINVAL
	case mode&^unix.FALLOC_FL_KEEP_SIZE != 0:
		return 0, unix.EOPNOTSUPP
	case !f.writes():
		return 0, unix.EBADF
	case offset > maxSize-length:
		return 0, unix.EFBIG
	}
	reserved := max(n.reserved, pagesFor(offset+length))
	if !n.disk.hasRoom(n.blocksWith(reserved) - n.blocks) {
		return 0, unix.ENOSPC
	}
	n.modify()
	n.reserved = reserved
	n.recount()
	if mode == 0 && offset+length > n.size {
		n.setSize(offset + length)
	}
	f.notify(unix.IN_MODIFY)
	return 0, 0
}

func (k *Kernel) copyRange(a args) (int, errno) {
	if !isOurFD(a[0]) || !isOurFD(a[2]) {
		return 0, unix.EXDEV
	}
	from, err := k.opened(a.int(0))
	if err != 0 {
		return 0, err
	}
	to, err := k.opened(a.int(2))
	if err != 0 {
		return 0, err
	}
	source, target := from.link.node, to.link.node
	in, out := from.position(a[1]), to.position(a[3])
	length := max(0, min(int64(a[4]), source.size-*in))
	switch {
	case source.isDir() || target.isDir():
		return 0, unix.EISDIR
	case !from.reads() || !to.writes() || to.flags&unix.O_APPEND != 0:
		return 0, unix.EBADF
	case source.disk != target.disk:
		return 0, unix.EXDEV
	case *in < 0, source == target && *out+length > *in && *out < *in+length:
		return 0, unix.EINVAL
	}
	b := make([]byte, length)
	source.readAt(b, *in, false)
	n, err := to.writeAt(b, *out)
	*in, *out = *in+int64(n), *out+int64(n)
	return n, err
}

// position returns the offset that an argument points at, or else the file's own.
func (f *file) position(address uintptr) *int64 {
	if address == 0 {
		return &f.offset
	}
	return pointer[int64](address)
}

// fadvise with FADV_DONTNEED drops the whole file from the cache, unless it is mapped. Reads then reveal lost pages.
func (f *file) fadvise(a args) (int, errno) {
	if n := f.link.node; a.int(3) == unix.FADV_DONTNEED && len(n.mappings) == 0 {
		for i := range n.pages {
			if n.pages[i].state == lost {
				n.pages[i].forget()
			}
		}
		n.recount()
	}
	return 0, 0
}
