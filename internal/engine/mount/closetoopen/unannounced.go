package closetoopen

import (
	"maps"
	"slices"
	"time"

	"resonate/merkle"
	"resonate/syncproto"
)

// This file orders a change in the mount after a large file that a peer has not announced yet. The peer sends a notice
// while it hashes the file in its plain folder, and requests the lock only afterwards. A program here already sees the
// file. If it took the lock first, it would change the previous version, so a file that it removes would come back. It
// therefore waits for the announcement. The peer withdraws the notice while it requests the lock, so withdrawn notices
// still count for lockTime.

// lockTime is how long a change still waits for a large file after its peer has withdrawn the notice to request the
// lock. It is limited, because the peer may wait long for the lock.
const lockTime = 2 * time.Second

// isUnannounced reports whether n is the notice of a large file whose version this node does not know yet.
func (t *Table) isUnannounced(n notice) bool {
	if t.changed == nil || n.Kind != merkle.File || n.Size <= syncproto.MaxInline {
		return false
	}
	incoming, _ := t.Host.Incoming(n.Path)
	return !n.In(incoming) && !n.In(t.Tree.Get(n.Path)) && t.Host.Accepts(n.Path, false)
}

// noteWithdrawn is called with a notice that its peer has ended. If the notice is of a large file that is not announced
// yet, it is remembered for lockTime.
func (t *Table) noteWithdrawn(of *notices, n notice) {
	if t.isUnannounced(n) && len(of.withdrawn) < syncproto.MaxOpenNotices {
		n.until = time.Now().Add(lockTime)
		of.withdrawn[n.Path] = n
	}
}

func (of *notices) forgetWithdrawn(now time.Time) {
	maps.DeleteFunc(of.withdrawn, func(_ string, n notice) bool { return now.After(n.until) })
}

// unannounced returns the present peers' notices of large, unannounced files at the covered paths.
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

// Announced returns a function that reports whether the covered files that are unannounced now have since been
// announced or given up. It returns nil if there are none. Later notices do not count, or a busy peer could keep a
// program waiting forever.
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
