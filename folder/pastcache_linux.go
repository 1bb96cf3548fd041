//go:build !portable

package folder

import (
	"errors"
	"io"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// PastCache returns a reader of f that bypasses the page cache. If the file system has no direct I/O, PastCache drops
// the file's clean pages from the cache instead.
func PastCache(f *os.File) io.Reader { return pastCache(f) }

// pastCache is PastCache with ReadAt, which is not safe for concurrent use.
func pastCache(f *os.File) File {
	const size = 1 << 20
	buf := make([]byte, size+page)
	skip := -int(uintptr(unsafe.Pointer(&buf[0]))) & (page - 1)
	d := &directReader{f: f, buf: buf[skip : skip+size]}
	flags, err := unix.FcntlInt(f.Fd(), unix.F_GETFL, 0)
	if err == nil {
		_, err = unix.FcntlInt(f.Fd(), unix.F_SETFL, flags|unix.O_DIRECT)
	}
	if err == nil {
		err = d.fill(0)
	}
	if !errors.Is(err, unix.EINVAL) {
		d.err = err
		return d
	}
	_, _ = unix.FcntlInt(f.Fd(), unix.F_SETFL, flags)
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
	return f
}

// A directReader reads whole pages, as direct I/O requires.
type directReader struct {
	f     *os.File
	buf   []byte // aligned
	start int64  // offset of buf in the file
	n     int    // bytes in buf; fewer than its length only at the end of the file
	next  int64  // offset of the next Read
	err   error  // of the first failed read
}

// fill reads into buf from the page that holds the offset at.
func (d *directReader) fill(at int64) (err error) {
	d.start = at / page * page
	for {
		if d.n, err = unix.Pread(int(d.Fd()), d.buf, d.start); err != unix.EINTR {
			return os.NewSyscallError("read "+d.f.Name(), err)
		}
	}
}

func (d *directReader) ReadAt(p []byte, at int64) (n int, _ error) {
	for n < len(p) && d.err == nil {
		switch end := d.start + int64(d.n); {
		case at >= d.start && at < end:
			copied := copy(p[n:], d.buf[at-d.start:d.n])
			n, at = n+copied, at+int64(copied)
		case at >= end && d.n < len(d.buf):
			return n, io.EOF
		default:
			d.err = d.fill(at)
		}
	}
	return n, d.err
}

func (d *directReader) Read(p []byte) (int, error) {
	n, err := d.ReadAt(p, d.next)
	d.next += int64(n)
	return n, err
}

// Fd returns the file's descriptor.
func (d *directReader) Fd() uintptr { return d.f.Fd() }
