//go:build unix && !(linux && (386 || arm))

package safefs

import "golang.org/x/sys/unix"

// The calls that read or set a file's times. 32-bit Linux needs others: see times32_linux.go.

// setMTime names the present atime too. EncFS, like other users of libfuse 2, silently ignores a call that omits it.
func (p nameInDir) setMTime(ns int64) error {
	times := mtimeOnly(ns)
	var st unix.Stat_t
	if unix.Fstatat(p.fd, p.name, &st, unix.AT_SYMLINK_NOFOLLOW) == nil {
		times[0] = st.Atim
	}
	return retryEINTR(func() error { return unix.UtimesNanoAt(p.fd, p.name, times[:], unix.AT_SYMLINK_NOFOLLOW) })
}

// mtimeOnly is the argument of utimensat(2) that leaves the time of last access alone.
func mtimeOnly(ns int64) [2]unix.Timespec {
	return [2]unix.Timespec{{Nsec: utimeOmit}, unix.NsecToTimespec(ns)}
}

func statPath(path string) (Info, error) {
	var st unix.Stat_t
	if err := retryEINTR(func() error { return unix.Stat(path, &st) }); err != nil {
		return Info{}, err
	}
	return infoOf(&st), nil
}

// allocated is lstat, and also returns the bytes that the file takes on the disk.
func (p nameInDir) allocated() (Info, int64, error) {
	var st unix.Stat_t
	if err := retryEINTR(func() error { return unix.Fstatat(p.fd, p.name, &st, unix.AT_SYMLINK_NOFOLLOW) }); err != nil {
		return Info{}, 0, err
	}
	return infoOf(&st), int64(st.Blocks) * 512, nil
}

func fstat(fd int) (Info, error) {
	var st unix.Stat_t
	if err := retryEINTR(func() error { return unix.Fstat(fd, &st) }); err != nil {
		return Info{}, err
	}
	return infoOf(&st), nil
}

func infoOf(st *unix.Stat_t) Info {
	return Info{
		Kind:   kindOf(uint32(st.Mode)),
		Mode:   uint32(st.Mode) & 0o7777,
		Size:   st.Size,
		MTime:  nanoseconds(st.Mtim.Unix()),
		CTime:  nanoseconds(st.Ctim.Unix()),
		UID:    st.Uid,
		GID:    st.Gid,
		Inode:  uint64(st.Ino),
		Device: uint64(st.Dev),
		Links:  uint64(st.Nlink),
	}
}
