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
func PastCache(f *os.File) io.Reader {
	const size, align = 1 << 20, 4096
	buf := make([]byte, size+align)
	skip := -int(uintptr(unsafe.Pointer(&buf[0]))) & (align - 1)
	d := &directReader{f: f, buf: buf[skip : skip+size]}
	flags, err := unix.FcntlInt(f.Fd(), unix.F_GETFL, 0)
	if err == nil {
		_, err = unix.FcntlInt(f.Fd(), unix.F_SETFL, flags|unix.O_DIRECT)
	}
	if err == nil {
		d.n, err = f.Read(d.buf)
	}
	if err == nil || err == io.EOF {
		d.err = err
		return d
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
	f   *os.File
	buf []byte // aligned
	at  int
	n   int   // bytes in buf
	err error // returned once buf is consumed
}

func (d *directReader) Read(p []byte) (int, error) {
	if d.at == d.n {
		if d.err == nil && d.n < len(d.buf) { // a short read means EOF
			d.err = io.EOF
		}
		if d.err != nil {
			return 0, d.err
		}
		d.at = 0
		d.n, d.err = d.f.Read(d.buf)
		if d.n == 0 {
			return 0, d.err
		}
	}
	n := copy(p, d.buf[d.at:d.n])
	d.at += n
	return n, nil
}
