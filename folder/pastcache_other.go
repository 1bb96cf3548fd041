//go:build !linux

package folder

import (
	"io"
	"os"
)

// PastCache returns a reader of f. Here, nothing tells what the disk has and the memory has otherwise.
func PastCache(f *os.File) io.Reader { return f }
