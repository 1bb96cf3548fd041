//go:build darwin || freebsd

package folder

import (
	"io/fs"
	"syscall"
)

// ctimeOf returns when a file last changed, in nanoseconds since 1970, and its number of names, if fi has them.
func ctimeOf(fi fs.FileInfo) (ctime int64, links uint64, known bool) {
	st, known := fi.Sys().(*syscall.Stat_t)
	if !known {
		return 0, 0, false
	}
	return st.Ctimespec.Nano(), uint64(st.Nlink), true
}
