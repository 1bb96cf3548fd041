//go:build !portable

package beneath

import (
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// Clone makes a new file share the content of another, if the file system supports that (ioctl_ficlone(2)). It reports
// whether it succeeded; if not, nothing has changed.
func Clone(to, from *os.File) bool {
	defer runtime.KeepAlive(to)
	defer runtime.KeepAlive(from)
	return unix.IoctlFileClone(int(to.Fd()), int(from.Fd())) == nil
}

// CloneRange is Clone for size bytes at the same offset of both files. Both numbers are multiples of the file
// system's block size, and size is not 0.
func CloneRange(to, from *os.File, offset, size int64) bool {
	defer runtime.KeepAlive(to)
	defer runtime.KeepAlive(from)
	return unix.IoctlFileCloneRange(int(to.Fd()), &unix.FileCloneRange{
		Src_fd: int64(from.Fd()), Src_offset: uint64(offset), Src_length: uint64(size), Dest_offset: uint64(offset),
	}) == nil
}
