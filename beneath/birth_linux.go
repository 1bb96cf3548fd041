package beneath

import "golang.org/x/sys/unix"

// Birth returns the creation time of the file at path in nanoseconds since 1970, or 0 if the file system does not
// report it. It cannot be set, so a copy has a different one, and it survives a remount that changes the device number.
// Birth follows links.
func Birth(path string) int64 {
	var st unix.Statx_t
	err := retryEINTR(func() error { return unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME, &st) })
	if err != nil || st.Mask&unix.STATX_BTIME == 0 {
		return 0
	}
	return st.Btime.Sec*1e9 + int64(st.Btime.Nsec)
}
