//go:build !portable

package diskspace

import (
	"os"
	"syscall"
)

// Allocate gives an empty file the blocks for some bytes, without writing them. Not all file systems can.
func Allocate(f *os.File, bytes int64) error {
	const keepSize = 1 // FALLOC_FL_KEEP_SIZE; without it, FAT writes zeros
	return syscall.Fallocate(int(f.Fd()), keepSize, 0, bytes)
}
