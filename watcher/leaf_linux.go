package watcher

import (
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// isLeaf tells whether an open directory is sure to have no directory in it. ext4, XFS and tmpfs count a link for each
// one, beside the two that all directories have. Other file systems may give any number.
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
