package safefs

import (
	"errors"
	"syscall"

	"golang.org/x/sys/windows"

	"resonate/pkg/fs/winfs"
)

// SyncFSWaits reports whether SyncFS waits until everything is on the disk.
const SyncFSWaits = false

// fsyncFlushesDrive reports whether syncFile also flushes the drive's cache.
const fsyncFlushesDrive = true

func syncFS(int) error { return errors.ErrUnsupported }

// flushBuffers flushes a handle that has write access. Tests replace it.
var flushBuffers = func(fd int) error { return translate(windows.FlushFileBuffers(windows.Handle(fd))) }

// syncFile puts an open file or directory on stable storage. Unless the handle has write access, it opens the file
// again for writing.
func syncFile(fd int) error {
	t, _, err := typeOf(fd)
	if err != nil || t.cloudOnly() { // it has no content to flush
		return err
	}
	if err = flushBuffers(fd); err == syscall.EACCES {
		err = flushAgain(fd, t)
	}
	if t.kind() == Dir {
		return winfs.DirFlushError(err)
	}
	return err
}

// flushAgain flushes through a second handle. An oplock makes a program that saves the file meanwhile wait for that.
func flushAgain(fd int, t windowsType) error {
	if t.kind() == File {
		if t.attributes&attrReadOnly != 0 {
			return errReadOnly
		}
		if o := takeOplock(fd); o != nil {
			defer o.close()
			defer o.wait()
			defer o.cancel()
		}
	}
	fd, err := openAgain(fd, request{access: windows.FILE_WRITE_DATA, options: windows.FILE_COMPLETE_IF_OPLOCKED})
	if err != nil {
		return err
	}
	defer closeFD(fd)
	return flushBuffers(fd)
}

func fullSync(fd int) error { return syncFile(fd) }

// cannotOpenToSync reports whether syncFile has failed because it could not open the file for writing.
func cannotOpenToSync(err error) bool {
	return err == errReadOnly || err == errInUse || err == syscall.EACCES || err == syscall.EROFS || err == syscall.ENOENT
}
