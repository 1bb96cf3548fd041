//go:build !portable

package beneath

import "golang.org/x/sys/unix"

func (p place) born() (int64, error) {
	var st unix.Statx_t
	err := retryEINTR(func() error { return unix.Statx(p.fd, p.name, unix.AT_SYMLINK_NOFOLLOW, unix.STATX_BTIME, &st) })
	if err != nil || st.Mask&unix.STATX_BTIME == 0 {
		return 0, err
	}
	return st.Btime.Sec*1e9 + int64(st.Btime.Nsec), nil
}
