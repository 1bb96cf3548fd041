package durable

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/windows"

	"resonate/pkg/fs/winfs"
)

// flushBuffers is replaced in tests.
var flushBuffers = windows.FlushFileBuffers

// syncDir needs a handle with write access, which package os does not open for a directory.
func syncDir(dir string) error {
	h, err := winfs.Open(dir, windows.FILE_WRITE_DATA, windows.OPEN_EXISTING, 0)
	if err == nil {
		err = flushBuffers(h)
		windows.CloseHandle(h)
	}
	if err != nil {
		return winfs.DirFlushError(&fs.PathError{Op: "sync", Path: dir, Err: err})
	}
	return nil
}

// mayBeInUse also counts a denial: Windows reports that for a file that is open and is to be replaced, for a directory
// in which something is open, and for a file that is being deleted.
func mayBeInUse(err error) bool {
	return winfs.InUse(err) || errors.Is(err, windows.ERROR_ACCESS_DENIED)
}

func rename(from, to string) error {
	old, err := os.Lstat(to)
	if err == nil && old.IsDir() { // Windows denies that too, but waiting cannot help
		return os.Rename(from, to)
	}
	cleared := err == nil && old.Mode().IsRegular() && old.Mode()&0o200 == 0 && os.Chmod(to, 0o600) == nil
	err = winfs.Retry(to, mayBeInUse, func() error { return os.Rename(from, to) })
	if err != nil && cleared {
		err = errors.Join(err, os.Chmod(to, old.Mode()))
	}
	return err
}

func remove(path string) error {
	return winfs.Retry(path, mayBeInUse, func() error { return os.Remove(path) })
}

func openFile(path string, flag int, perm fs.FileMode) (*os.File, error) {
	attributes := uint32(windows.FILE_ATTRIBUTE_NORMAL)
	if flag&os.O_CREATE != 0 && perm&0o200 == 0 {
		attributes = windows.FILE_ATTRIBUTE_READONLY
	}
	if flag&os.O_SYNC != 0 {
		attributes |= windows.FILE_FLAG_WRITE_THROUGH
	}
	var h windows.Handle
	err := winfs.Retry(path, winfs.InUse, func() (err error) {
		h, err = winfs.Open(path, accessFor(flag), dispositionFor(flag), attributes)
		return err
	})
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	f := os.NewFile(uintptr(h), path)
	if flag&os.O_TRUNC != 0 {
		if err := f.Truncate(0); err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}
	return f, nil
}

func accessFor(flag int) (access uint32) {
	if flag&os.O_WRONLY == 0 {
		access = windows.FILE_GENERIC_READ
	}
	if flag&(os.O_WRONLY|os.O_RDWR) != 0 {
		access |= windows.FILE_GENERIC_WRITE | windows.FILE_READ_ATTRIBUTES
	}
	if flag&(os.O_APPEND|os.O_TRUNC) == os.O_APPEND { // the right to append remains
		access &^= windows.FILE_WRITE_DATA
	}
	return access
}

func dispositionFor(flag int) uint32 {
	switch flag & (os.O_CREATE | os.O_EXCL) {
	case os.O_CREATE | os.O_EXCL:
		return windows.CREATE_NEW
	case os.O_CREATE:
		return windows.OPEN_ALWAYS
	}
	return windows.OPEN_EXISTING
}
