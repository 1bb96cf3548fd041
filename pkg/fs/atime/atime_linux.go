//go:build !portable

package atime

import (
	"os"
	"path"
	"time"

	"golang.org/x/sys/unix"

	"resonate/pkg/fs/safefs"
	"resonate/pkg/sys/kernel"
)

// A File stays with its inode, also when that loses its name. It counts as no open file for any program.
type File struct{ ref safefs.Ref }

// Open returns a file, or nil if its file system does not record reads, or it cannot be opened.
func Open(root *safefs.Root, file string) *File {
	ref, err := root.Ref(file)
	if err != nil {
		return nil
	}
	var st unix.Statfs_t
	if kernel.Fstatfs(int(ref), &st) != nil || !recordsReads(&st) {
		ref.Close()
		return nil
	}
	return &File{ref}
}

func recordsReads(st *unix.Statfs_t) bool {
	const zfs = 0x2fc12fc1
	switch uint32(st.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, unix.BCACHEFS_SUPER_MAGIC,
		unix.TMPFS_MAGIC, zfs:
		return st.Flags&unix.ST_NOATIME == 0
	}
	return false
}

// WasRead reports whether a program is known to have read a file since it last changed. That is never known of another
// user's file, in which the reads of this process leave a trace too.
func WasRead(root *safefs.Root, file string) bool {
	st, ok := statOwn(root, file)
	return ok && nanoseconds(st.Atime) > nanoseconds(st.Ctime)
}

// WasReadSince is WasRead for a file that had an inode and a ctime, and may have been written in place since.
func WasReadSince(root *safefs.Root, file string, inode uint64, ctime int64) bool {
	st, ok := statOwn(root, file)
	born := nanoseconds(st.Btime)
	isSame := st.Ino == inode && born > 0 && born <= ctime // the number alone may have been used again
	return ok && isSame && nanoseconds(st.Atime) > ctime
}

// statOwn returns the status of a file, and whether this process can read it without a trace.
func statOwn(root *safefs.Root, file string) (st unix.Statx_t, ok bool) {
	ref, err := root.Ref(file)
	if err != nil {
		return st, false
	}
	defer ref.Close()
	err = ref.Stat(&st)
	self := unix.Geteuid()
	return st, err == nil && (self == 0 || int(st.Uid) == self)
}

// ReadForUser has the reads of a file that safefs has opened count like those of any other program.
func ReadForUser(f *os.File) {
	if conn, err := f.SyscallConn(); err == nil {
		_ = conn.Control(func(fd uintptr) { _, _ = unix.FcntlInt(fd, unix.F_SETFL, 0) }) // else the file seems unread
	}
}

// Follow is Open for a file whose next read is to be seen. It also returns its times.
func Follow(root *safefs.Root, file string) (*File, Times) {
	f := Open(root, file)
	if f != nil && reset(root, file) == nil {
		if times, err := f.Times(); err == nil {
			return f, times
		}
	}
	f.Close()
	return nil, Times{}
}

// reset sets the access time of a file back, so that the next read changes it, also within a tick of a coarse clock.
func reset(root *safefs.Root, file string) error {
	dir, err := root.Ref(path.Dir(file))
	if err != nil {
		return err
	}
	defer dir.Close()
	times := []unix.Timespec{unix.NsecToTimespec(time.Now().Add(-time.Minute).UnixNano()), {Nsec: unix.UTIME_OMIT}}
	return unix.UtimesNanoAt(int(dir), path.Base(file), times, unix.AT_SYMLINK_NOFOLLOW)
}

// Times returns the times of the file.
func (f *File) Times() (Times, error) {
	var st unix.Statx_t
	err := f.ref.Stat(&st)
	return Times{Access: nanoseconds(st.Atime), Modify: nanoseconds(st.Mtime), Inode: st.Ino, Birth: nanoseconds(st.Btime)}, err
}

func nanoseconds(t unix.StatxTimestamp) int64 { return t.Sec*1e9 + int64(t.Nsec) }

// Close releases the file, which may be nil.
func (f *File) Close() {
	if f != nil {
		f.ref.Close()
	}
}
