//go:build !linux

package beneath

import "golang.org/x/sys/unix"

func (p place) born() (int64, error) {
	var st unix.Stat_t
	err := retryEINTR(func() error { return unix.Fstatat(p.fd, p.name, &st, unix.AT_SYMLINK_NOFOLLOW) })
	return st.Btim.Nano(), err
}
