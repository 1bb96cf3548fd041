//go:build !linux || portable

package folder

import (
	"io"
	"os"
)

// PastCache returns f: on this system it cannot bypass the page cache.
func PastCache(f *os.File) io.Reader { return f }

func pastCache(f *os.File) File { return f }
