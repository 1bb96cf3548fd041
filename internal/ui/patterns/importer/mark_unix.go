//go:build unix

package importer

import (
	"runtime"
	"slices"

	"golang.org/x/sys/unix"
)

// isMarked reports whether a path has the extended attribute with which a user has Dropbox ignore it.
func isMarked(path string) bool {
	names := []string{"user.com.dropbox.ignored"}
	if runtime.GOOS == "darwin" {
		names = []string{"com.dropbox.ignored", "com.apple.fileprovider.ignore#P"}
	}
	return slices.ContainsFunc(names, func(name string) bool {
		var value [64]byte
		n, err := unix.Lgetxattr(path, name, value[:])
		return err == nil && string(value[:n]) != "0"
	})
}
