package replica

import (
	"resonate/internal/engine/disk/editors"
	"resonate/merkle"
)

// lockFileStamps has the stamp of the last operation that changed only editors' lock files, and that of the last other
// one before it.
type lockFileStamps struct{ last, lastWork merkle.Stamp }

// isWork reports whether c is about more than an editor's lock file. Vim writes its own every few seconds.
func isWork(c *change) bool { return editors.DocumentOf(c.path) == "" }

// lastWork is LastOwnChange without the changes of lock files.
func (pb *publisher) lastWork() merkle.Stamp {
	if last := pb.catalog.Stamps.Last(); last != pb.lockFiles.last {
		return last
	}
	return pb.lockFiles.lastWork
}
