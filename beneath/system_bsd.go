//go:build darwin || freebsd

package beneath

import "golang.org/x/sys/unix"

const mountReadOnly = unix.MNT_RDONLY

func inMemory(st *unix.Statfs_t) bool { return unix.ByteSliceToString(st.Fstypename[:]) == "tmpfs" }
