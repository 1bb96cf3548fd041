package closetoopen

import (
	"maps"
	"slices"
	"time"

	"resonate/merkle"
	"resonate/syncproto"
)

// A peer sends the notice of a large file in its plain folder while it reads it, and asks for the lock only afterwards.
// A program here sees that file. If it took the lock first, it would change the version before: a file that it removes
// would come back. So it lets the peer go first. The peer withdraws the notice while it asks for the lock.

// lockTime is how long the announcement may follow a withdrawn notice. The lock may be in use for longer.
const lockTime = 2 * time.Second

// isUnannounced reports whether n is the notice of a large file whose version this node does not know yet.
func (t *Table) isUnannounced(n notice) bool {
	if t.changed == nil || n.Kind != merkle.File || n.Size <= syncproto.MaxInline {
		return false
	}
	incoming, _ := t.Host.Incoming(n.Path)
	return !n.In(incoming) && !n.In(t.Tree.Get(n.Path)) && t.Host.Accepts(n.Path, false)
}

// noteWithdrawn is called with a notice that its peer has ended.
func (t *Table) noteWithdrawn(of *notices, n notice) {
	if t.isUnannounced(n) && len(of.withdrawn) < syncproto.MaxOpenNotices {
		n.until = time.Now().Add(lockTime)
		of.withdrawn[n.Path] = n
	}
}

func (of *notices) forgetWithdrawn(now time.Time) {
	maps.DeleteFunc(of.withdrawn, func(_ string, n notice) bool { return now.After(n.until) })
}

// unannounced returns the notices of such files at the covered paths.
func (t *Table) unannounced(covers func(string) bool) (list []Version) {
	now := time.Now()
	for p, of := range t.notices {
		of.forgetWithdrawn(now)
		for _, byPath := range []map[string]notice{of.open, of.withdrawn} {
			for path, n := range byPath {
				if covers(path) && !p.Silence.Absent(now) && t.isUnannounced(n) {
					list = append(list, n.Notice)
				}
			}
		}
	}
	return list
}

// Announced returns a condition that holds when the covered files that are unannounced now no longer are. It returns
// nil if there are none. Later ones do not count, or a busy peer could keep a program waiting.
func (t *Table) Announced(covers func(string) bool) func() bool {
	first := make(map[Version]bool)
	for _, v := range t.unannounced(covers) {
		first[v] = true
	}
	if len(first) == 0 {
		return nil
	}
	return func() bool {
		return !slices.ContainsFunc(t.unannounced(covers), func(v Version) bool { return first[v] })
	}
}
