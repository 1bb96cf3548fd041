package fusefs

import "github.com/hanwen/go-fuse/v2/fuse"

const (
	// maxRequest is how many bytes the kernel reads or writes with one request. With its header, an answer has to fit
	// into a pipe, and users' pipes hold 1 MiB at most.
	maxRequest = 512 << 10
	// minSplice is the length from which a read pays for the system calls of a pipe.
	minSplice = 128 << 10
)

// A spliced answer goes from the store's file to the kernel through a pipe, which spares a copy. It uses the file until
// it is sent: the node may switch to a peer's version meanwhile.
type spliced struct {
	fuse.ReadResult
	f      *file
	offset int64
}

func splice(f *file, offset int64, size int) fuse.ReadResult {
	return &spliced{fuse.ReadResultFd(uintptr(f.ref), offset, size), f, offset}
}

// Seekable tells go-fuse where the bytes are.
func (s *spliced) Seekable() (fd uintptr, offset int64, size int) {
	return uintptr(s.f.ref), s.offset, s.Size()
}

// Done implements fuse.ReadResult.
func (s *spliced) Done() { s.f.release() }
