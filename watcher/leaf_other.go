//go:build !linux

package watcher

import (
	"io/fs"
	"os"
)

// isLeaf tells whether an open directory is sure to have no directory in it. Here only a listing tells.
func isLeaf(*os.File, fs.FileInfo) bool { return false }
