package safefs

import (
	"errors"
	"io/fs"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"resonate/pkg/sys/kernel"
)

// A Ref is a descriptor of a file, directory or link of a folder, perhaps one opened with O_PATH. It stays with its
// inode, whatever is renamed. Its methods do what a user of the mount asks for: unlike the other operations of this
// package they overwrite and delete, as system calls do. Names are single path elements, and no link is followed. All
// errors are errnos.
type Ref int

// NoRef is an invalid Ref.
const NoRef Ref = -1

// Ref opens a path with O_PATH; "." is the root.
func (r *Root) Ref(path string) (Ref, error) {
	if !r.hold() {
		return NoRef, unix.ESTALE
	}
	defer r.release()
	if path == "." {
		return Ref(r.fd).Reopen(unix.O_PATH)
	}
	if Valid(path) != nil {
		return NoRef, unix.ENAMETOOLONG
	}
	fd, err := r.open(r.fd, path, unix.O_PATH|unix.O_NOFOLLOW, 0)
	if err != nil {
		return NoRef, errnoOf(err)
	}
	return Ref(fd), nil
}

// Close closes the descriptor.
func (f Ref) Close() { unix.Close(int(f)) }

// ownDescriptors is /proc/self/fd, which is open as long as the process runs.
var ownDescriptors = sync.OnceValue(func() int {
	// On error, each use fails with EBADF.
	fd, _ := unix.Open("/proc/self/fd", unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	return fd
})

func (f Ref) number() string { return strconv.Itoa(int(f)) }

// ProcPath returns a path that leads to the inode, for system calls that take no descriptor.
func (f Ref) ProcPath() string { return "/proc/self/fd/" + f.number() }

// Path returns the absolute path that the inode has now. If that name is gone, it ends in " (deleted)".
func (f Ref) Path() (string, error) { return readLink(ownDescriptors(), f.number()) }

// Target returns where a symbolic link leads.
func (f Ref) Target() (string, error) { return readLink(int(f), "") }

func readLink(dir int, name string) (string, error) {
	var buf [unix.PathMax + 1]byte
	n, err := unix.Readlinkat(dir, name, buf[:])
	if err != nil {
		return "", err
	}
	return string(buf[:n]), nil
}

// Reopen opens the same inode once more, with the flags of open(2).
func (f Ref) Reopen(flags int) (Ref, error) {
	return openPastLease(ownDescriptors(), f.number(), flags, 0)
}

// Open opens or creates a name in the directory f, with the flags of open(2).
func (f Ref) Open(name string, flags int, perm uint32) (Ref, error) {
	if !isName(name) {
		return NoRef, unix.EINVAL
	}
	return openPastLease(int(f), name, flags|unix.O_NOFOLLOW, perm)
}

// OpenUnnamed creates a file without a name in the directory f.
func (f Ref) OpenUnnamed(perm uint32) (Ref, error) {
	return openPastLease(int(f), ".", unix.O_TMPFILE|unix.O_RDWR, perm)
}

// openPastLease opens a name, waiting up to leaseWait for another process's lease. It never blocks on a pipe.
func openPastLease(dir int, name string, flags int, perm uint32) (Ref, error) {
	if flags&unix.O_PATH == 0 { // some kernels reject O_PATH with these flags
		flags |= unix.O_NOCTTY | unix.O_NONBLOCK
	}
	fd, err := PastLease(func() (int, error) {
		return retryEINTRInt(func() (int, error) { return unix.Openat(dir, name, flags|unix.O_CLOEXEC, perm) })
	})
	if err != nil {
		return NoRef, err
	}
	return Ref(fd), nil
}

func isName(name string) bool {
	return name != "" && name != "." && name != ".." && !strings.Contains(name, "/")
}

// named checks that name is a single path element, and then runs do.
func named(name string, do func() error) error {
	if !isName(name) {
		return unix.EINVAL
	}
	return retryEINTR(do)
}

// Stat describes f.
func (f Ref) Stat(st *unix.Statx_t) error { return f.statx("", st) }

// StatName describes a name in the directory f.
func (f Ref) StatName(name string, st *unix.Statx_t) error {
	return named(name, func() error { return f.statx(name, st) })
}

// StatParent describes the directory above f.
func (f Ref) StatParent(st *unix.Statx_t) error { return f.statx("..", st) }

func (f Ref) statx(name string, st *unix.Statx_t) error {
	const flags, mask = unix.AT_EMPTY_PATH | unix.AT_SYMLINK_NOFOLLOW, unix.STATX_BASIC_STATS | unix.STATX_BTIME
	return retryEINTR(func() error { return kernel.Statx(int(f), name, flags, mask, st) })
}

// List lists the directory f in no order, without "." and "..".
func (f Ref) List() ([]Entry, error) {
	dir, err := f.Reopen(unix.O_RDONLY | unix.O_DIRECTORY)
	if err != nil {
		return nil, err
	}
	entries, err := readEntries(int(dir))
	return entries, errnoOf(err)
}

// Mkdir creates a directory in f.
func (f Ref) Mkdir(name string, perm uint32) error {
	return named(name, func() error { return unix.Mkdirat(int(f), name, perm) })
}

// Mknod creates a file, a pipe or a socket in f.
func (f Ref) Mknod(name string, mode uint32) error {
	return named(name, func() error { return unix.Mknodat(int(f), name, mode, 0) })
}

// Symlink creates a symbolic link in f.
func (f Ref) Symlink(name, target string) error {
	return named(name, func() error { return unix.Symlinkat(target, int(f), name) })
}

// Link gives file a name in f.
func (f Ref) Link(name string, file Ref) error {
	return named(name, func() error {
		return unix.Linkat(ownDescriptors(), file.number(), int(f), name, unix.AT_SYMLINK_FOLLOW)
	})
}

// Unlink removes a name from f, with the flags of unlinkat(2).
func (f Ref) Unlink(name string, flags int) error {
	return named(name, func() error { return unix.Unlinkat(int(f), name, flags) })
}

// Rename moves a name from f to the directory to, with the flags of renameat2(2).
func (f Ref) Rename(name string, to Ref, newName string, flags uint) error {
	if !isName(newName) {
		return unix.EINVAL
	}
	return named(name, func() error { return kernel.Renameat2(int(f), name, int(to), newName, flags) })
}

// Chmod sets the permission bits.
func (f Ref) Chmod(perm uint32) error {
	return retryEINTR(func() error { return unix.Fchmodat(ownDescriptors(), f.number(), perm, 0) })
}

// Chown sets owner and group; -1 leaves one as it is.
func (f Ref) Chown(uid, gid int) error {
	return retryEINTR(func() error { return unix.Fchownat(int(f), "", uid, gid, unix.AT_EMPTY_PATH) })
}

// SetTimes sets the atime and mtime.
func (f Ref) SetTimes(times [2]unix.Timespec) error {
	return retryEINTR(func() error { return unix.UtimesNanoAt(ownDescriptors(), f.number(), times[:], 0) })
}

// GetXattr reads an extended attribute into value, and returns its length.
func (f Ref) GetXattr(name string, value []byte) (int, error) {
	return unix.Getxattr(f.ProcPath(), name, value)
}

// ListXattrs reads the names of the extended attributes, each followed by a NUL.
func (f Ref) ListXattrs(list []byte) (int, error) { return unix.Listxattr(f.ProcPath(), list) }

// SetXattr sets an extended attribute, with the flags of setxattr(2).
func (f Ref) SetXattr(name string, value []byte, flags int) error {
	return unix.Setxattr(f.ProcPath(), name, value, flags)
}

// RemoveXattr removes an extended attribute.
func (f Ref) RemoveXattr(name string) error { return unix.Removexattr(f.ProcPath(), name) }

// errnoOf turns this package's own errors into those of system calls.
func errnoOf(err error) error {
	var errno unix.Errno
	switch {
	case err == nil:
		return nil
	case errors.As(err, &errno):
		return errno
	case errors.Is(err, ErrOutside):
		return unix.ELOOP
	case errors.Is(err, fs.ErrClosed):
		return unix.ESTALE
	}
	return unix.EIO
}
