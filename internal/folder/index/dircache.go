package index

import "sync/atomic"

// A dirCache keeps the directory IDs that one read has looked up for the next. A caller that goes through a tree would
// otherwise search the database once for each level of each path. The zero value is empty.
type dirCache struct{ last atomic.Pointer[knownDirs] }

type knownDirs struct {
	state snapshotID
	ids   map[string]uint64
}

const maxKnownDirs = 64

// lendTo gives the IDs to a read transaction, which has them to itself until it calls done.
func (c *dirCache) lendTo(t *table) (done func()) {
	known := c.last.Swap(nil)
	if known == nil || known.state != t.snapshot() {
		known = &knownDirs{t.snapshot(), t.dirs}
	}
	t.dirs = known.ids
	return func() {
		if len(known.ids) <= maxKnownDirs {
			c.last.Store(known)
		}
	}
}
