package quorum

import (
	"os"

	"golang.org/x/sys/unix"
)

// This file has the cheaper flush of a log's file on Linux: see logFiles.

// Sync flushes the data of the file, and not its times.
func (s logFile) Sync() error {
	for {
		if err := unix.Fdatasync(int(s.Fd())); err != unix.EINTR {
			return os.NewSyscallError("fdatasync", err)
		}
	}
}
