//go:build !portable

package beneath

import (
	"iter"

	"golang.org/x/sys/unix"
)

// SyncFSWaits reports whether SyncFS waits until everything is on the disk.
const SyncFSWaits = true

func syncFS(fd int) error { return unix.Syncfs(fd) }

func (r *Root) syncPaths(iter.Seq[string]) error { return r.SyncFS() }

// unsynced records nothing, because syncfs(2) covers all paths.
type unsynced struct{}

func (*unsynced) add(_, _ string) {}
