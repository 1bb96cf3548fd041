//go:build unix && (!linux || portable)

package safefs

import "golang.org/x/sys/unix"

// SyncFSWaits reports whether SyncFS waits until everything is on the disk.
const SyncFSWaits = false

// fsyncFlushesDrive reports whether fsync(2) also flushes the drive's cache.
const fsyncFlushesDrive = false

func syncFS(fd int) error {
	unix.Sync()
	return fullSync(fd)
}
