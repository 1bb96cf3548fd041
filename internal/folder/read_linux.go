//go:build !portable

package folder

import (
	"errors"
	"io"
	"os"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// From linux/ioprio.h; see ioprio_set(2).
const (
	ioprioWhoProcess = 1 // really a thread; 0 means the calling one
	ioprioIdle       = 3 << 13
)

// An IOPriority is the I/O priority that this process was started with. Priorities have no effect unless the disk's
// scheduler supports them.
//
// The CPU priority is left alone. A thread that gets no time on a busy processor stalls the whole program whenever the
// garbage collector has to stop it. (Measured on a busy machine with two processors: a collection took 0.5 s at the
// 95th percentile instead of 0.05.)
type IOPriority struct {
	usual uintptr
	Fixed bool // it is already the lowest, or cannot be changed
}

// CurrentIOPriority returns the current I/O priority of the process.
func CurrentIOPriority() IOPriority {
	usual, _, errno := unix.Syscall(unix.SYS_IOPRIO_GET, ioprioWhoProcess, 0, 0)
	return IOPriority{usual: usual, Fixed: errno != 0 || usual == ioprioIdle}
}

// Last lowers the calling goroutine's I/O priority to the minimum until it calls end. Meanwhile the goroutine must not
// take a lock that others wait for.
func (d IOPriority) Last() (end func()) {
	if d.Fixed {
		return func() {}
	}
	runtime.LockOSThread()
	if _, _, errno := unix.Syscall(unix.SYS_IOPRIO_SET, ioprioWhoProcess, 0, ioprioIdle); errno != 0 {
		runtime.UnlockOSThread()
		return func() {}
	}
	return func() {
		// If the priority cannot be restored, the thread stays locked to this goroutine.
		if _, _, errno := unix.Syscall(unix.SYS_IOPRIO_SET, ioprioWhoProcess, 0, d.usual); errno == 0 {
			runtime.UnlockOSThread()
		}
	}
}

// pastCache is PastCache on this system.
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
