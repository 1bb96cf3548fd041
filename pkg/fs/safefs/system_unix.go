//go:build unix

package safefs

import (
	"io/fs"
	"math"

	"golang.org/x/sys/unix"
)

// The system calls that Linux, macOS and FreeBSD have in common.

const (
	// HasSyncFS reports whether SyncFS works on this system.
	HasSyncFS = true
	// HandlesBlock reports whether an open file can make another program's save fail, so that none should be kept open.
	HandlesBlock = false
)

// Flags of an opener, besides those of os.OpenFile.
const (
	oDirectory = unix.O_DIRECTORY
	oNoFollow  = unix.O_NOFOLLOW
	oNoBlock   = unix.O_NONBLOCK | unix.O_NOCTTY
	oMetadata  = unix.O_RDONLY // the content is not needed
)

var systemLimits = Limits{NoXattrs: !hasXattrs}

// CheckName returns a *NameError if this system refuses a path element on every file system. Unix refuses none.
func CheckName(string) error { return nil }

// openTop opens the directory of a Root. It does not use O_PATH, because syncfs and fsync want a real descriptor.
func openTop(path string) (int, error) {
	return retryEINTRInt(func() (int, error) { return unix.Open(path, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0) })
}

func closeFD(fd int) error { return unix.Close(fd) }

func dupFD(fd int) (int, error) {
	return retryEINTRInt(func() (int, error) { return unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0) })
}

func writeFD(fd int, data []byte) (int, error) { return unix.Write(fd, data) }

// setBlocking clears O_NONBLOCK. F_SETFL also sets O_NOATIME, which only the file's owner may ask for.
func setBlocking(fd int) error {
	_, err := unix.FcntlInt(uintptr(fd), unix.F_SETFL, oNoATime)
	if err == unix.EPERM {
		_, err = unix.FcntlInt(uintptr(fd), unix.F_SETFL, 0)
	}
	return err
}

func fchmod(fd int, perm uint32) error {
	return retryEINTR(func() error { return unix.Fchmod(fd, perm) })
}

func fchown(fd int, uid, gid uint32) error {
	return retryEINTR(func() error { return unix.Fchown(fd, int(uid), int(gid)) })
}

func syncFile(fd int) error { return unix.Fsync(fd) }

// cannotOpenToSync is always false, because syncFile opens nothing.
func cannotOpenToSync(error) bool { return false }

// whileInUse calls do once: no program can keep others from using a file.
func whileInUse(_ string, do func() error) error { return do() }

// hide has nothing to do: the dot hides the name.
func (*Root) hide(_ Label, path string) error { return Valid(path) }

func link(from, to nameInDir) error { return unix.Linkat(from.fd, from.name, to.fd, to.name, 0) }

func (p nameInDir) symlink(target string) error { return unix.Symlinkat(target, p.fd, p.name) }

func (p nameInDir) rmdir() error { return unix.Unlinkat(p.fd, p.name, unix.AT_REMOVEDIR) }

func (p nameInDir) readlink() (string, error) {
	for size := 256; ; size *= 4 {
		b := make([]byte, size)
		n, err := retryEINTRInt(func() (int, error) { return unix.Readlinkat(p.fd, p.name, b) })
		if err != nil {
			return "", err
		}
		if n < size {
			return string(b[:n]), nil
		}
	}
}

func (p nameInDir) chown(uid, gid uint32) error {
	return retryEINTR(func() error { return unix.Fchownat(p.fd, p.name, int(uid), int(gid), unix.AT_SYMLINK_NOFOLLOW) })
}

// lstat describes the file at p, without following a link.
func (p nameInDir) lstat() (Info, error) {
	info, _, err := p.allocated()
	return info, err
}

// nanoseconds returns a time in nanoseconds since 1970, clamped to the range of int64: see IsClampedTime.
func nanoseconds(sec, nsec int64) int64 {
	const last = math.MaxInt64 / 1_000_000_000 // the last second, which does not fit completely
	switch {
	case sec >= last:
		return math.MaxInt64
	case sec < -last:
		return math.MinInt64
	}
	return sec*1e9 + nsec
}

func kindOf(mode uint32) Kind {
	switch mode & unix.S_IFMT {
	case unix.S_IFREG:
		return File
	case unix.S_IFDIR:
		return Dir
	case unix.S_IFLNK:
		return Symlink
	}
	return Other
}

// mkdir passes the full mode to the system call, so that a crash leaves no other mode, unless the umask removes bits.
func (p nameInDir) mkdir(perm uint32) error {
	if err := unix.Mkdirat(p.fd, p.name, perm&0o777); err != nil {
		return err
	}
	if err := p.chmod(perm); !lacksOperation(err) {
		return err
	}
	return nil
}

// statfs describes the root's file system. After an error, st is zero.
func (r *Root) statfs() (st unix.Statfs_t, err error) {
	if !r.hold() {
		return st, fs.ErrClosed
	}
	defer r.release()
	err = retryEINTR(func() error { return unix.Fstatfs(r.fd, &st) })
	return st, err
}

// volume describes the root's file system. After an error, the result is zero.
func (r *Root) volume() (volume, error) {
	st, err := r.statfs()
	return volume{
		free: freeBytes(&st), capacity: uint64(st.Blocks) * blockSize(&st), block: blockSize(&st),
		freeInodes: uint64(max(int64(st.Ffree), 0)), inodes: uint64(st.Files),
		inMemory: inMemory(&st), mayLackIDs: mayLackIDs(&st),
	}, err
}

// isLocked reports whether a program holds a lock of fcntl(2) on any part of a file. SQLite holds one during a
// transaction, and for as long as a database with a write-ahead log is open.
func isLocked(fd int) bool {
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	return unix.FcntlFlock(uintptr(fd), getLock, &lock) == nil && lock.Type != unix.F_UNLCK
}
