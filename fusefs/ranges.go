package fusefs

import (
	"slices"
	"time"
)

// An owner is who has locked something: for flock an open file, for fcntl a process, or an open file that asked so.
type owner struct {
	whole bool // by flock, whose locks are apart from those of fcntl
	id    uint64
}

// A rangeLock is a part of a file that somebody has locked, with both ends.
type rangeLock struct {
	owner      owner
	start, end uint64
	exclusive  bool
	pid        uint32
	opener     uint32 // of a flock: the process that has opened the file; 0: not known
	by         uint64 // the number of the open file that it was made through
	since      time.Time
}

func (l rangeLock) overlaps(o rangeLock) bool { return l.start <= o.end && o.start <= l.end }

// conflicts tells whether two locks cannot be had at once.
func (l rangeLock) conflicts(o rangeLock) bool {
	return l.owner != o.owner && l.owner.whole == o.owner.whole && (l.exclusive || o.exclusive) && l.overlaps(o)
}

// rangeLocks are those of one file.
type rangeLocks []rangeLock

// blocker returns what keeps l from being had; nil: nothing.
func (r rangeLocks) blocker(l rangeLock) *rangeLock {
	for i := range r {
		if r[i].conflicts(l) {
			return &r[i]
		}
	}
	return nil
}

// without takes the range of l away from its owner.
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

// with returns the locks once l is had, which replaces what its owner had there.
func (r rangeLocks) with(l rangeLock) rangeLocks { return append(r.without(l), l) }

// drop takes all locks away for which f holds.
func (r rangeLocks) drop(f func(rangeLock) bool) rangeLocks { return slices.DeleteFunc(r, f) }

// processes returns those that hold the locks.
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

// waits says who waits for whom.
type waits map[owner]owner

// closes tells whether a circle would come of who waiting for whom: then nobody in it would ever go on.
func (w waits) closes(who, whom owner) bool {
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
