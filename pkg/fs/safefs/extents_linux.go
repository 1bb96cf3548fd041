//go:build !portable

package safefs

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

// HoleEnd returns where the hole at an offset of an open file ends. It returns at if there is data, or if it cannot
// tell. It may change the file's offset.
//
// It trusts SEEK_DATA only on file systems that count unwritten changes as data. ZFS has reported those as holes, and a
// network or FUSE file system may do so: peers would then get zeros in place of content.
func HoleEnd(file int, at int64) int64 {
	var fs unix.Statfs_t
	if unix.Fstatfs(file, &fs) != nil {
		return at
	}
	switch uint32(fs.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.TMPFS_MAGIC:
	default:
		return at
	}
	info, err := fstat(file) // first: what is appended after the search is no part of the hole
	if err != nil {
		return at
	}
	switch data, err := unix.Seek(file, at, unix.SEEK_DATA); err {
	case nil:
		return max(at, data)
	case unix.ENXIO: // no data follows
		return max(at, info.Size)
	}
	return at
}
