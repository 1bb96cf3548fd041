//go:build !386 && !arm

package fusefs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// This file converts errors to errnos. A program sees only the number, so errors that the mount itself causes are also
// recorded with their cause for resonate status (package incidents).

// A causedError is an errno that the mount causes, rather than the disk, together with an explanation.
type causedError struct {
	errno syscall.Errno
	cause string
}

func (e causedError) Error() string { return e.cause }
func (e causedError) Unwrap() error { return e.errno }

var (
	errLockLost       error = causedError{syscall.EIO, "the program has lost its lock, and has to open the file again"}
	errNoMajority     error = causedError{syscall.ENOLCK, "the lock cannot be granted or renewed: no majority of the voters is reachable"}
	errNotSupplied    error = causedError{syscall.EIO, "the file cannot be downloaded"}
	errReplacedUnread error = causedError{syscall.EIO, "a peer has replaced or deleted the file before it was downloaded"}
)

func notSupplied(err error) error { return fmt.Errorf("%w: %v", errNotSupplied, err) }

// answer returns the status of a request about an inode. It records the errors that a local disk would not have given.
func (m *Mount) answer(inode uint64, err error) fuse.Status {
	if err == nil {
		return fuse.OK
	}
	status := statusOf(err)
	_, caused := errors.AsType[causedError](err)
	_, hasErrno := errors.AsType[syscall.Errno](err)
	if !caused && status != fuse.EIO && (hasErrno || status != fuse.EBUSY && status != fuse.EROFS) {
		return status
	}
	var path string
	if e, ok := errors.AsType[*fs.PathError](err); ok && !hasErrno {
		path, err = e.Path, e.Err
	} else if n := m.node(inode); n != nil {
		path = n.reportedPath()
	}
	m.o.Incidents.Add(path, unix.ErrnoName(syscall.Errno(status)), err.Error())
	return status
}

// reportedPath returns the path by which the user knows a file, also if that has been deleted or replaced.
func (n *node) reportedPath() string {
	if path := n.writtenAt(); path != "" {
		return path
	}
	_, parent, name := n.lastSeen()
	if parent == nil {
		return name
	}
	path, _ := parent.below(name) // only the name, if the directory is gone too
	return path
}

// statusOf is the one place where errors become errnos.
func statusOf(err error) fuse.Status {
	switch errno, isErrno := errors.AsType[syscall.Errno](err); {
	case err == nil:
		return fuse.OK
	case isErrno:
		return fuse.Status(errno)
	case errors.Is(err, errNameless):
		return fuse.ENOENT
	case errors.Is(err, errNotDownloaded):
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
