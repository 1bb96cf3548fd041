//go:build !386 && !arm

package fusefs

import (
	"slices"
	"time"
)

// This file is the table of byte-range locks between the programs of one machine. locks_linux.go combines it with the
// cluster's lock.

// An owner is the holder of a lock: for flock an open file, for fcntl a process, or an open file with an OFD lock.
type owner struct {
	whole bool // by flock, whose locks are apart from those of fcntl
	id    uint64
}

// A rangeLock is a locked range of a file, including both ends.
type rangeLock struct {
	owner      owner
	start, end uint64
	exclusive  bool
	pid        uint32
	uid        uint32
	opener     uint32 // of a flock: the process that has opened the file; 0: not known
	by         uint64 // the number of the open file that it was made through
	since      time.Time
}

func (l rangeLock) overlaps(o rangeLock) bool { return l.start <= o.end && o.start <= l.end }

func (l rangeLock) sameOwner(o rangeLock) bool { return l.owner == o.owner }

// conflicts reports whether two locks exclude each other.
func (l rangeLock) conflicts(o rangeLock) bool {
	return l.owner != o.owner && l.owner.whole == o.owner.whole && (l.exclusive || o.exclusive) && l.overlaps(o)
}

// rangeLocks are the locks of one file.
type rangeLocks []rangeLock

// blocker returns a lock that conflicts with l, or nil.
func (r rangeLocks) blocker(l rangeLock) *rangeLock {
	for i := range r {
		if r[i].conflicts(l) {
			return &r[i]
		}
	}
	return nil
}

// without returns the locks after the owner of l has unlocked the range of l. A lock that extends beyond it is split.
func (r rangeLocks) without(l rangeLock) rangeLocks {
	var out rangeLocks
	for _, o := range r {
		if o.owner != l.owner || !o.overlaps(l) {
			out = append(out, o)
			continue
		}
		if o.start < l.start {
			left := o
			left.end = l.start - 1
			out = append(out, left)
		}
		if o.end > l.end {
			right := o
			right.start = l.end + 1
			out = append(out, right)
		}
	}
	return out
}

// with returns the locks with l, which replaces its owner's locks in that range.
func (r rangeLocks) with(l rangeLock) rangeLocks { return append(r.without(l), l) }

// processes returns the processes that hold the locks.
func (r rangeLocks) processes() (list []uint32) {
	for _, l := range r {
		for _, pid := range [...]uint32{l.pid, l.opener} {
			if !slices.Contains(list, pid) {
				list = append(list, pid)
			}
		}
	}
	return list
}

// waits maps each waiting owner to the one that it waits for.
type waits map[owner]owner

// formsCycle reports whether who waiting for whom would close a cycle, which is a deadlock.
func (w waits) formsCycle(who, whom owner) bool {
	for range len(w) + 1 {
		if whom == who {
			return true
		}
		next, waiting := w[whom]
		if !waiting {
			return false
		}
		whom = next
	}
	return true
}
