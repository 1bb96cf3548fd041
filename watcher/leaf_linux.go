//go:build !portable

package watcher

import (
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// isLeaf reports whether an open directory certainly has no subdirectories. On ext4, XFS and tmpfs, a directory's link
// count is 2 plus the number of its subdirectories. Other file systems may report any number.
func isLeaf(dir *os.File, fi fs.FileInfo) bool {
	if st, ok := fi.Sys().(*syscall.Stat_t); !ok || st.Nlink != 2 {
		return false
	}
	var st unix.Statfs_t
	if unix.Fstatfs(int(dir.Fd()), &st) != nil {
		return false
	}
	kind := uint32(st.Type)
	return kind == unix.EXT4_SUPER_MAGIC || kind == unix.XFS_SUPER_MAGIC || kind == unix.TMPFS_MAGIC
}
