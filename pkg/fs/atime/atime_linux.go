package atime

import (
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

// Reset sets the access time of a file back, so that the next read changes it, also within a tick of a coarse clock.
func Reset(root *safefs.Root, file string) error {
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
	nanoseconds := func(t unix.StatxTimestamp) int64 { return t.Sec*1e9 + int64(t.Nsec) }
	return Times{Access: nanoseconds(st.Atime), Modify: nanoseconds(st.Mtime)}, err
}

// Close releases the file, which may be nil.
func (f *File) Close() {
	if f != nil {
		f.ref.Close()
	}
}
