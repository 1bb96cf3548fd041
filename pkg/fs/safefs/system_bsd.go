//go:build darwin || freebsd

package safefs

import (
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

func inMemory(st *unix.Statfs_t) bool { return unix.ByteSliceToString(st.Fstypename[:]) == "tmpfs" }

func mayLackIDs(st *unix.Statfs_t) bool {
	name := unix.ByteSliceToString(st.Fstypename[:])
	return slices.Contains([]string{"msdos", "msdosfs", "exfat", "smbfs"}, name) || strings.Contains(name, "fuse")
}

// Birth returns the creation time of the file at path in nanoseconds since 1970, or 0 if the file system does not
// report it. It survives a remount that changes the device number. On these systems, setting an older mtime sets it
// back, so the file then looks like another one. Birth follows links.
func Birth(path string) int64 {
	var st unix.Stat_t
	if err := retryEINTR(func() error { return unix.Stat(path, &st) }); err != nil || st.Btim.Sec <= 0 {
		return 0
	}
	return st.Btim.Nano()
}
