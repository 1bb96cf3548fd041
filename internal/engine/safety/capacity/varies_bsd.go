//go:build darwin || freebsd

package capacity

import "syscall"

// variesInUse reports whether the file system at a path is ZFS: see the function for Linux.
func variesInUse(path string) bool {
	var st syscall.Statfs_t
	return syscall.Statfs(path, &st) == nil && [4]int8(st.Fstypename[:4]) == [4]int8{'z', 'f', 's', 0}
}
