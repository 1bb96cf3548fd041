package capacity

import "syscall"

// The types of statfs(2).
const (
	btrfs = 0x9123683e
	fuse  = 0x65735546
	zfs   = 0x2fc12fc1
)

// variesInUse reports whether the file system at a path is btrfs or ZFS, whose size changes with snapshots and other
// datasets. These manage their disks themselves, and no file silently disappears when one fails.
func variesInUse(path string) bool {
	var st syscall.Statfs_t
	return syscall.Statfs(path, &st) == nil && (uint32(st.Type) == btrfs || uint32(st.Type) == zfs)
}
