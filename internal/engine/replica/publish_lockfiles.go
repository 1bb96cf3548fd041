package replica

import (
	"resonate/internal/engine/disk/editors"
	"resonate/merkle"
)

// This file tracks this node's last stamp apart from changes of editors' lock files. Vim rewrites its swap file every
// few seconds, and a caller that waits for the user's last change (inspect_export_wait.go) must not count those writes.

// lockFileStamps has in last the stamp of the latest operation that changed only editors' lock files, and in lastWork
// that of the latest earlier operation that changed anything else.
type lockFileStamps struct{ last, lastWork merkle.Stamp }

// isWork reports whether c changes anything other than an editor's lock file.
func isWork(c *change) bool { return editors.DocumentOf(c.path) == "" }

// lastWork returns this node's last stamp, not counting the operations that changed only editors' lock files.
func (pb *publisher) lastWork() merkle.Stamp {
	if last := pb.catalog.Stamps.Last(); last != pb.lockFiles.last {
		return last
	}
	return pb.lockFiles.lastWork
}
