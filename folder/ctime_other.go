//go:build !linux

package folder

import "syscall"

// ctimeOf returns when an inode last changed, in nanoseconds since 1970.
func ctimeOf(st *syscall.Stat_t) int64 { return st.Ctimespec.Nano() }
