package capacity

import "syscall"

// The types of statfs(2).
const (
	btrfs = 0x9123683e
	fuse  = 0x65735546
	zfs   = 0x2fc12fc1
)

// variesInUse reports whether the size of the file system at a path follows from snapshots and from other datasets.
// Such a one manages its disks itself, and loses no names with one of them.
func variesInUse(path string) bool {
	var st syscall.Statfs_t
	return syscall.Statfs(path, &st) == nil && (uint32(st.Type) == btrfs || uint32(st.Type) == zfs)
}
