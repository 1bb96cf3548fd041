//go:build darwin || freebsd

package watcher

import "golang.org/x/sys/unix"

// remoteKind returns the type of network file system that dir is on, or "" if it is local.
func remoteKind(dir string) string {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil || st.Flags&unix.MNT_LOCAL != 0 {
		return ""
	}
	return unix.ByteSliceToString(st.Fstypename[:])
}
