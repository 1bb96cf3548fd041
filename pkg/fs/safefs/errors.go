package safefs

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// Errors that callers test for with errors.Is, besides fs.ErrNotExist, fs.ErrExist, fs.ErrPermission and fs.ErrClosed.
// A path element that is neither a directory nor a link gives ENOTDIR.
var (
	// ErrOutside means that a directory in the path, or the file to be opened, is a symbolic link, or that the path
	// leaves the root.
	ErrOutside = errors.New("the path leads through a symbolic link")
	// ErrNotRegular means that the file to be opened is a directory, a pipe, a socket or a device.
	ErrNotRegular = errors.New("not a regular file")
	// errReplaced means that the root's path now leads elsewhere or nowhere.
	errReplaced = errors.New("the directory was moved, removed or replaced")
	// ErrCloudOnly means that the content of a file is not on this disk: see Info.CloudOnly.
	ErrCloudOnly = errors.New("its content is only in the cloud")
	// ErrNoSymlinks means that symbolic links are neither created nor read on this system. It matches EOPNOTSUPP.
	ErrNoSymlinks error = &kindError{"symbolic links and junctions are not synced on this system", []error{syscall.EOPNOTSUPP}}
)

// A kindError has its own text, and matches some other errors.
type kindError struct {
	text  string
	kinds []error
}

func (e *kindError) Error() string   { return e.text }
func (e *kindError) Unwrap() []error { return e.kinds }

// retryEINTR retries an idempotent call while it fails with EINTR.
func retryEINTR(call func() error) error {
	for {
		if err := call(); err != syscall.EINTR {
			return err
		}
	}
}

// retryEINTRInt is retryEINTR for calls that return a descriptor or a count.
func retryEINTRInt(call func() (int, error)) (int, error) {
	for {
		if n, err := call(); err != syscall.EINTR {
			return n, err
		}
	}
}

// ignoring returns err, or nil if it is what.
func ignoring(what, err error) error {
	if err == what {
		return nil
	}
	return err
}

func pathError(op, path string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: op, Path: clip(path), Err: err}
}

// wrapError is pathError for a function that defers it.
func wrapError(err *error, op, path string) { *err = pathError(op, path, *err) }

func linkError(op, from, to string, err error) error {
	if err == nil {
		return nil
	}
	return &os.LinkError{Op: op, Old: clip(from), New: clip(to), Err: err}
}

// clip shortens an overlong path, so that a peer cannot fill the log.
func clip(path string) string {
	if len(path) <= MaxPath {
		return path
	}
	return path[:256] + "..."
}
