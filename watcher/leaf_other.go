//go:build !linux || portable

package watcher

import (
	"io/fs"
	"os"
)

// isLeaf always returns false: on this system only a listing shows whether there are subdirectories.
func isLeaf(*os.File, fs.FileInfo) bool { return false }
