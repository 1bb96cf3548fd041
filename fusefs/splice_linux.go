package fusefs

import (
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

const (
	// maxRequest is how many bytes the kernel reads or writes with one request. With its header, an answer has to fit
	// into a pipe, and users' pipes hold 1 MiB at most.
	maxRequest = 512 << 10
	// minSplice is the length from which a read pays for the system calls of a pipe.
	minSplice = 128 << 10
)

// A spliced answer goes from the store's file to the kernel through a pipe, which spares a copy. It has a descriptor of
// its own, because the handle may follow a peer's version before the answer is sent.
type spliced struct {
	fuse.ReadResult
	fd     int
	offset int64
}

// splice returns such an answer; nil if the bytes are to be copied.
func splice(fd int, offset int64, size int) fuse.ReadResult {
	if size < minSplice {
		return nil
	}
	own, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	return &spliced{fuse.ReadResultFd(uintptr(own), offset, size), own, offset}
}

// Seekable tells go-fuse where the bytes are.
func (s *spliced) Seekable() (fd uintptr, offset int64, size int) {
	return uintptr(s.fd), s.offset, s.Size()
}

// Done implements fuse.ReadResult.
func (s *spliced) Done() { unix.Close(s.fd) }
