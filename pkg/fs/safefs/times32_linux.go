//go:build 386 || arm

package safefs

import (
	"golang.org/x/sys/unix"

	"resonate/pkg/sys/kernel"
)

// On 32-bit Linux, stat(2) and utimensat(2) cut the seconds to 32 bits, so that 2040 becomes 1903.

func (p nameInDir) setMTime(ns int64) error {
	return retryEINTR(func() error { return kernel.SetMTime(p.fd, p.name, ns) })
}

func futimens(fd int, ns int64) error { return kernel.SetMTime(fd, "", ns) }

func statPath(path string) (Info, error) {
	info, _, err := statAt(unix.AT_FDCWD, path, 0)
	return info, err
}

// allocated is lstat, and also returns the bytes that the file takes on the disk.
func (p nameInDir) allocated() (Info, int64, error) {
	return statAt(p.fd, p.name, unix.AT_SYMLINK_NOFOLLOW)
}

func fstat(fd int) (Info, error) {
	info, _, err := statAt(fd, "", unix.AT_EMPTY_PATH)
	return info, err
}

func statAt(dir int, path string, flags int) (_ Info, allocated int64, _ error) {
	var st unix.Statx_t
	err := retryEINTR(func() error { return kernel.Statx(dir, path, flags|unix.AT_NO_AUTOMOUNT, unix.STATX_BASIC_STATS, &st) })
	if err != nil {
		return Info{}, 0, err
	}
	return Info{
		Kind:   kindOf(uint32(st.Mode)),
		Mode:   uint32(st.Mode) & 0o7777,
		Size:   int64(st.Size),
		MTime:  nanoseconds(st.Mtime.Sec, int64(st.Mtime.Nsec)),
		CTime:  nanoseconds(st.Ctime.Sec, int64(st.Ctime.Nsec)),
		UID:    st.Uid,
		GID:    st.Gid,
		Inode:  st.Ino,
		Device: unix.Mkdev(st.Dev_major, st.Dev_minor),
		Links:  uint64(st.Nlink),
	}, int64(st.Blocks) * 512, nil
}
