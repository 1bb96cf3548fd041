//go:build !386 && !arm

package fusefs

import (
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"resonate/pkg/fs/safefs"
)

// A file is an open inode in the backing directory. It is reference-counted, and all handles of a node share one.
//
// Its main descriptor is never open for writing, because the replica neither sends nor replaces a file that has a
// writer. A second descriptor is opened for writes, and closed when they pause.
type file struct {
	ref      safefs.Ref
	users    atomic.Int32
	download *download // nil: all of the content is here

	mu       sync.Mutex
	readable bool       // false: ref is opened with O_PATH
	writer   safefs.Ref // NoRef: closed
	writing  int        // changes that use writer
	keeps    bool       // the mode allows no new writer, so this one stays while a handle may write
}

// newFile returns a file with one user.
func newFile(ref safefs.Ref, readable bool) *file {
	f := &file{ref: ref, readable: readable, writer: safefs.NoRef}
	f.users.Store(1)
	return f
}

func (f *file) use() *file {
	f.users.Add(1)
	return f
}

// release closes the file after its last user.
func (f *file) release() {
	if f.users.Add(-1) > 0 {
		return
	}
	f.ref.Close()
	if f.writer != safefs.NoRef {
		f.writer.Close()
	}
	if f.download != nil {
		f.download.Close()
	}
}

func (f *file) stat(st *unix.Statx_t) error {
	if f.download != nil {
		*st = f.download.shown()
		return nil
	}
	return f.ref.Stat(st)
}

// reopen opens another descriptor with flags. The kernel checked the permissions when the program opened the file, so
// if a later chmod forbids the access, reopen lifts the mode for a moment. The caller holds f.mu.
func (f *file) reopen(flags int) (safefs.Ref, error) {
	ref, err := f.ref.Reopen(flags)
	var st unix.Statx_t
	if err != unix.EACCES || f.ref.Stat(&st) != nil || f.ref.Chmod(uint32(st.Mode)&0o7777|0o600) != nil {
		return ref, err
	}
	ref, err = f.ref.Reopen(flags)
	if failed := f.ref.Chmod(uint32(st.Mode) & 0o7777); failed != nil && err == nil {
		ref.Close()
		return safefs.NoRef, failed
	}
	return ref, err
}

func (f *file) isReadable() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.readable
}

// makeReadable ensures that ref is open for reading.
func (f *file) makeReadable() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.readable {
		return nil
	}
	ref, err := f.reopen(unix.O_RDONLY)
	if err != nil {
		return err
	}
	defer ref.Close()
	err = unix.Dup3(int(ref), int(f.ref), unix.O_CLOEXEC)
	f.readable = err == nil
	return err
}

// beginWrite returns the descriptor for writes. endWrite has to follow.
func (f *file) beginWrite(folder Folder) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.writer == safefs.NoRef {
		if f.readable {
			folder.Opens(int(f.ref))
		}
		ref, err := f.reopen(unix.O_WRONLY)
		if err != nil {
			return -1, err
		}
		f.writer = ref
	}
	f.writing++
	return int(f.writer), nil
}

func (f *file) endWrite() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.writing--
}

// closeWriter closes the descriptor for writes if it is idle, and reports whether it did. wanted says that a handle may
// still write.
func (f *file) closeWriter(wanted bool) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.writer == safefs.NoRef || f.writing > 0 || f.keeps && wanted {
		return false
	}
	f.writer.Close()
	f.writer = safefs.NoRef
	return true
}

// chmod sets the mode. written says that a handle is open for writing. If the new mode forbids writes, chmod first
// opens the descriptor for writes, so that the handle keeps working.
func (f *file) chmod(perm uint32, written bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.keeps = written && perm&unix.S_IWUSR == 0; f.keeps && f.writer == safefs.NoRef {
		f.writer, _ = f.ref.Reopen(unix.O_WRONLY) // the next write reports a failure
	}
	return f.ref.Chmod(perm)
}

// sync flushes the file to the disk.
func (f *file) sync(folder Folder) error {
	if f.isReadable() {
		return unix.Fsync(int(f.ref))
	}
	fd, err := f.beginWrite(folder)
	if err != nil {
		return err
	}
	defer f.endWrite()
	return unix.Fsync(fd)
}
