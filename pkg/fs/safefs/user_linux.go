package safefs

import (
	"errors"
	"io/fs"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"resonate/pkg/sys/kernel"
)

// A User performs file operations for a user of the mount. Unlike the other operations of this package, these overwrite
// and delete, as system calls do. All errors are errnos. They are safe for concurrent use.
//
// Deprecated: a path may name another file by the time it is used. Use Ref.
type User struct{ r *Root }

// User returns a User for the root's files.
//
// Deprecated: use Root.Ref.
func (r *Root) User() User { return User{r} }

// at calls f with the place of path. "." is the root.
func (u User) at(path string, f func(place) error) error {
	if path != "." && Valid(path) != nil {
		return unix.ENAMETOOLONG
	}
	return errnoOf(u.r.at(path, f))
}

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

// Stat describes the file at path, without following a link. A missing file, which is looked up before each creation,
// costs one system call.
func (u User) Stat(path string, st *unix.Stat_t) error {
	if !strings.Contains(path, "/") {
		return u.at(path, func(p place) error {
			return retryEINTR(func() error { return unix.Fstatat(p.fd, p.name, st, unix.AT_SYMLINK_NOFOLLOW) })
		})
	}
	fd, err := u.Open(path, unix.O_PATH, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	return errnoOf(retryEINTR(func() error { return unix.Fstat(fd, st) }))
}

// leaseWait is how long to wait for another process's lease on a file. BusyWriting also holds one for an instant.
const leaseWait = 5 * time.Second

// Open opens a file with the flags of open(2). A new file gets exactly the permission bits perm, whatever the umask.
func (u User) Open(path string, flags int, perm uint32) (int, error) {
	if Valid(path) != nil {
		return -1, unix.ENAMETOOLONG
	}
	flags |= unix.O_NOFOLLOW
	if flags&unix.O_PATH == 0 { // some kernels reject O_PATH with these flags
		flags |= unix.O_NOCTTY | unix.O_NONBLOCK
	}
	var fd int
	var err error
	for begun := time.Now(); ; time.Sleep(time.Millisecond) {
		fd, err = u.r.open(u.r.fd, path, flags, perm)
		if err != unix.EAGAIN || time.Since(begun) > leaseWait {
			break
		}
	}
	if err == nil && flags&(unix.O_CREAT|unix.O_EXCL) == unix.O_CREAT|unix.O_EXCL {
		var st unix.Stat_t
		// A needless chmod would send events to three listeners.
		if err = retryEINTR(func() error { return unix.Fstat(fd, &st) }); err == nil && st.Mode&0o7777 != perm {
			err = retryEINTR(func() error { return unix.Fchmod(fd, perm) })
		}
		if err = ignoring(unix.EPERM, err); err != nil { // FAT has no such bits
			unix.Close(fd)
		}
	}
	if err != nil {
		return -1, errnoOf(err)
	}
	return fd, nil
}

// Mkdir makes a directory with exactly the permission bits perm.
func (u User) Mkdir(path string, perm uint32) error {
	return u.at(path, func(p place) error {
		if err := unix.Mkdirat(p.fd, p.name, perm); err != nil {
			return err
		}
		var st unix.Stat_t
		if err := unix.Fstatat(p.fd, p.name, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
			return err
		}
		return ignoring(unix.EPERM, p.chmod(perm|uint32(st.Mode)&unix.S_ISGID)) // keep the inherited setgid bit
	})
}

// Mknod makes a pipe or a socket.
func (u User) Mknod(path string, mode uint32) error {
	return u.at(path, func(p place) error {
		if err := unix.Mknodat(p.fd, p.name, mode, 0); err != nil {
			return err
		}
		return ignoring(unix.EPERM, p.chmod(mode&0o7777))
	})
}

// Unlink removes a name that is not a directory.
func (u User) Unlink(path string) error {
	return u.at(path, func(p place) error { return unix.Unlinkat(p.fd, p.name, 0) })
}

// Rmdir removes an empty directory.
func (u User) Rmdir(path string) error {
	return u.at(path, func(p place) error { return unix.Unlinkat(p.fd, p.name, unix.AT_REMOVEDIR) })
}

// Symlink makes a symbolic link.
func (u User) Symlink(target, path string) error {
	return u.at(path, func(p place) error { return unix.Symlinkat(target, p.fd, p.name) })
}

// Link creates a hard link.
func (u User) Link(from, to string) error {
	return u.at(from, func(a place) error {
		return u.at(to, func(b place) error { return unix.Linkat(a.fd, a.name, b.fd, b.name, 0) })
	})
}

// Rename renames with the flags of renameat2(2).
func (u User) Rename(from, to string, flags uint) error {
	return u.at(from, func(a place) error {
		return u.at(to, func(b place) error { return kernel.Renameat2(a.fd, a.name, b.fd, b.name, flags) })
	})
}

// Chmod sets the permission bits.
func (u User) Chmod(path string, perm uint32) error {
	return u.at(path, func(p place) error { return p.chmod(perm) })
}

// Chown sets owner and group; -1 leaves one as it is.
func (u User) Chown(path string, uid, gid int) error {
	return u.at(path, func(p place) error { return unix.Fchownat(p.fd, p.name, uid, gid, unix.AT_SYMLINK_NOFOLLOW) })
}

// SetTimes sets the atime and mtime.
func (u User) SetTimes(path string, times [2]unix.Timespec) error {
	return u.at(path, func(p place) error {
		return unix.UtimesNanoAt(p.fd, p.name, times[:], unix.AT_SYMLINK_NOFOLLOW)
	})
}

// byProc calls f with a /proc path to the file at path, for system calls that take no directory descriptor.
func (u User) byProc(path string, f func(file string) error) error {
	return u.at(path, func(p place) error {
		fd, err := unix.Openat(p.fd, p.name, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		return f(Ref(fd).ProcPath())
	})
}

// GetXattr reads an extended attribute into value, and returns its length.
func (u User) GetXattr(path, name string, value []byte) (n int, err error) {
	err = u.byProc(path, func(file string) error { n, err = unix.Getxattr(file, name, value); return err })
	return n, err
}

// ListXattrs reads the names of the extended attributes, each followed by a NUL.
func (u User) ListXattrs(path string, list []byte) (n int, err error) {
	err = u.byProc(path, func(file string) error { n, err = unix.Listxattr(file, list); return err })
	return n, err
}

// SetXattr sets an extended attribute, with the flags of setxattr(2).
func (u User) SetXattr(path, name string, value []byte, flags int) error {
	return u.byProc(path, func(file string) error { return unix.Setxattr(file, name, value, flags) })
}

// RemoveXattr removes an extended attribute.
func (u User) RemoveXattr(path, name string) error {
	return u.byProc(path, func(file string) error { return unix.Removexattr(file, name) })
}

// StatFS describes the root's file system.
func (u User) StatFS(st *unix.Statfs_t) error {
	return u.at(".", func(p place) error { return retryEINTR(func() error { return kernel.Fstatfs(p.fd, st) }) })
}
