package beneath

import (
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// Clone gives a new file the content of another without copying it, where the file system can have both share it
// (ioctl_ficlone(2)). It tells whether it has: if not, nothing was done.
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
