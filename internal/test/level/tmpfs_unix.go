//go:build unix

package level

import "syscall"

// tmpfsSpace returns the free bytes in a directory, or 0 if it is missing.
func tmpfsSpace(dir string) uint64 {
	var fs syscall.Statfs_t
	if syscall.Statfs(dir, &fs) != nil {
		return 0
	}
	return uint64(fs.Bavail) * uint64(fs.Bsize)
}
