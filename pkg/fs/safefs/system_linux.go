package safefs

import (
	"golang.org/x/sys/unix"

	"resonate/pkg/sys/kernel"
)

func inMemory(st *unix.Statfs_t) bool {
	return uint32(st.Type) == unix.TMPFS_MAGIC || uint32(st.Type) == unix.RAMFS_MAGIC
}

func mayLackIDs(st *unix.Statfs_t) bool {
	const vboxsf = 0x786f4256
	switch uint32(st.Type) {
	case unix.MSDOS_SUPER_MAGIC, unix.EXFAT_SUPER_MAGIC, unix.FUSE_SUPER_MAGIC, unix.V9FS_MAGIC, vboxsf,
		unix.SMB_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC:
		return true
	}
	return false
}

// fullSync puts an open file on stable storage.
func fullSync(fd int) error { return unix.Fsync(fd) }

// Birth returns the creation time of the file at path in nanoseconds since 1970, or 0 if the file system does not
// report it. It cannot be set, so a copy has a different one, and it survives a remount that changes the device number.
// Birth follows links.
func Birth(path string) int64 {
	born, _ := birthAt(unix.AT_FDCWD, path, 0)
	return born
}

func birthAt(dir int, path string, flags int) (int64, error) {
	var st unix.Statx_t
	err := retryEINTR(func() error { return kernel.Statx(dir, path, flags, unix.STATX_BTIME, &st) })
	if err != nil || st.Mask&unix.STATX_BTIME == 0 {
		return 0, err
	}
	return st.Btime.Sec*1e9 + int64(st.Btime.Nsec), nil
}
