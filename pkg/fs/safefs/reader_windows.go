package safefs

import (
	"io/fs"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/windows"
)

// yieldTime is how long a Reader leaves a file to a program that has asked for it. A save may open it several times.
const yieldTime = 50 * time.Millisecond

// A source is the handle of a Reader. Even a handle that shares everything makes a program's exclusive open fail, so
// the source closes it when its oplock breaks, and opens the file again at the next use.
type source struct {
	open     func() (int, error)
	watchers sync.WaitGroup

	reading sync.Mutex // held by read, for offset
	offset  int64

	mu      sync.Mutex // held while fd is used
	fd      int        // -1 after yielding or closing
	oplock  oplock     // of fd, or nil
	yielded time.Time
	closed  bool
}

func (r *Root) reader(fd int, path string, info Info) *Reader {
	f := &Reader{path: path, opened: info}
	f.open = func() (int, error) {
		fd, now, err := r.openRegular(r.fd, path, syscall.O_RDONLY|oNoWait)
		if err == nil && !sameFile(now, info) {
			closeFD(fd)
			return -1, ErrOtherInode
		}
		return fd, err
	}
	f.adopt(fd)
	return f
}

// adopt makes fd the handle of s, until a program needs the file.
func (s *source) adopt(fd int) {
	o := takeOplock(fd)
	if s.fd, s.oplock = fd, o; o == nil {
		return
	}
	s.watchers.Go(func() {
		o.wait()
		s.mu.Lock()
		defer s.mu.Unlock()
		closeFD(fd)
		o.close()
		s.fd, s.oplock, s.yielded = -1, nil, time.Now()
	})
}

// use calls do with the handle.
func (s *source) use(do func(fd int) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return fs.ErrClosed
	}
	if s.fd < 0 {
		time.Sleep(yieldTime - time.Since(s.yielded))
		fd, err := s.open()
		if err != nil {
			return err
		}
		s.adopt(fd)
	}
	return do(s.fd)
}

func (f *Reader) read(p []byte) (int, error) {
	f.reading.Lock()
	defer f.reading.Unlock()
	n, err := f.readAt(p, f.offset)
	f.offset += int64(n)
	return n, err
}

// readFile is ReadFile of Windows. Tests replace it, because Wine does not enforce byte locks.
var readFile = windows.ReadFile

func (f *Reader) readAt(p []byte, at int64) (int, error) {
	if at < 0 {
		return 0, syscall.EINVAL
	}
	var n uint32
	err := whileInUse(f.path, func() error {
		return f.use(func(fd int) error {
			from := windows.Overlapped{Offset: uint32(at), OffsetHigh: uint32(at >> 32)}
			return translate(readFile(windows.Handle(fd), p[:min(len(p), maxTransfer)], &n, &from))
		})
	})
	return int(n), ignoring(windows.ERROR_HANDLE_EOF, err)
}

func (f *Reader) stat() (info Info, err error) {
	err = whileInUse(f.path, func() error {
		return f.use(func(fd int) (err error) {
			info, err = fstat(fd)
			return err
		})
	})
	return info, err
}

// descriptor returns the handle, which is valid only until the source yields.
func (s *source) descriptor() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.fd
}

func (s *source) close() (err error) {
	s.mu.Lock()
	switch {
	case s.closed:
		err = fs.ErrClosed
	case s.oplock != nil:
		s.oplock.cancel() // its watcher closes fd
	case s.fd >= 0:
		err, s.fd = closeFD(s.fd), -1
	}
	s.closed = true
	s.mu.Unlock()
	s.watchers.Wait()
	return err
}

// conflicts reports whether a program has the file open in a way that makes a request fail. Thanks to the oplock, one
// that opens the file at that instant waits. The request itself must not wait for the oplock.
func (s *source) conflicts(q request) (bool, error) {
	q.options |= windows.FILE_COMPLETE_IF_OPLOCKED
	err := s.use(func(fd int) error {
		probe, err := openAgain(fd, q)
		if err != nil {
			return err
		}
		return closeFD(probe)
	})
	return err == errInUse, ignoring(errInUse, err)
}

// conflictsAt is conflicts for the regular file at path.
func (r *Root) conflictsAt(path string, q request) (bool, error) {
	fd, info, err := r.openRegular(r.fd, path, syscall.O_RDONLY|oNoWait)
	if err != nil {
		return err == errInUse, ignoring(ErrCloudOnly, ignoring(errInUse, err))
	}
	f := r.reader(fd, path, info)
	defer f.close()
	return f.conflicts(q)
}

var withoutWriters = request{access: windows.FILE_READ_DATA, deny: windows.FILE_SHARE_WRITE}

// BusyWriting reports whether any process has the regular file at path open for writing, or forbids reading it. An
// error means that the check was impossible.
func (r *Root) BusyWriting(path string) (bool, error) {
	busy, err := r.conflictsAt(path, withoutWriters)
	return busy, pathError("open", path, err)
}

// Writers is BusyWritingTo, and also reports whether the answer is certain.
func (r *Root) Writers(f *Reader) (busy, certain bool) {
	busy, err := f.conflicts(withoutWriters)
	return busy, err == nil
}

// InUse reports whether a program has the regular file at path open in a way that keeps Exchange from replacing it. It
// returns false if the check is impossible.
func (r *Root) InUse(path string) bool {
	inUse, _ := r.conflictsAt(path, toReplace)
	return inUse
}
