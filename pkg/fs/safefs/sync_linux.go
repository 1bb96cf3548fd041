//go:build !portable

package safefs

import "golang.org/x/sys/unix"

// SyncFSWaits reports whether SyncFS waits until everything is on the disk.
const SyncFSWaits = true

// fsyncFlushesDrive reports whether fsync(2) also flushes the drive's cache.
const fsyncFlushesDrive = true

func syncFS(fd int) error { return unix.Syncfs(fd) }
