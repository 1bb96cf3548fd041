package capacity

import (
	"fmt"
	"strings"

	"golang.org/x/sys/unix"

	"resonate/pkg/sys/kernel"
)

// partsOf returns the directories that mergerfs joins at a path, or nil. Each is named with its inode and its creation
// time, if this process can see the disks.
func partsOf(path string) (parts []string) {
	var fs unix.Statfs_t
	if unix.Statfs(path, &fs) != nil || uint32(fs.Type) != unix.FUSE_SUPER_MAGIC {
		return nil
	}
	paths := make([]byte, 64<<10) // the largest attribute
	n, err := unix.Getxattr(path, "user.mergerfs.allpaths", paths)
	if err != nil {
		return nil
	}
	for dir := range strings.FieldsFuncSeq(string(paths[:n]), func(r rune) bool { return r == 0 }) {
		var st unix.Statx_t
		if kernel.Statx(unix.AT_FDCWD, dir, 0, unix.STATX_INO|unix.STATX_BTIME, &st) == nil && st.Mask&unix.STATX_BTIME != 0 {
			dir = fmt.Sprintf("%s %d %d.%09d", dir, st.Ino, st.Btime.Sec, st.Btime.Nsec)
		}
		parts = append(parts, dir)
	}
	return parts
}
