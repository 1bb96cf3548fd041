//go:build unix

package locate

import (
	"path/filepath"
	"syscall"
)

// systemRoot returns the top of the file system that the system runs from.
func systemRoot() string { return "/" }

// mountPoint returns the top directory of the file system that has an absolute path without links, or would have it.
func mountPoint(path string) string {
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		var here, above syscall.Stat_t
		if syscall.Stat(path, &here) == nil && syscall.Stat(filepath.Dir(path), &above) == nil && here.Dev != above.Dev {
			break
		}
	}
	return path
}
