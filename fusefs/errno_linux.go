package fusefs

import (
	"context"
	"errors"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fuse"
)

// statusOf is the one place where errors become errnos.
func statusOf(err error) fuse.Status {
	switch errno, isErrno := errors.AsType[syscall.Errno](err); {
	case err == nil:
		return fuse.OK
	case isErrno:
		return fuse.Status(errno)
	case errors.Is(err, errNameless):
		return fuse.ENOENT
	case errors.Is(err, errFar):
		return fuse.Status(syscall.ESTALE)
	case errors.Is(err, ErrHeld), errors.Is(err, context.DeadlineExceeded):
		return fuse.EBUSY
	case errors.Is(err, ErrCutOff):
		return fuse.EROFS
	case errors.Is(err, context.Canceled):
		return fuse.EINTR
	}
	return fuse.EIO
}
