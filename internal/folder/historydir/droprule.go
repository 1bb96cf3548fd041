package historydir

import (
	"cmp"
	"container/heap"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
)

// This file has the one rule for which versions the history drops, whichever limit it has met. It does no I/O.

// A stored is a version in the history, with the space that it takes.
type stored struct {
	control.HistoryVersion
	space  Space
	link   *linkedFile // nil unless it has several names
	linked bool        // it has another name outside the history, so its removal frees no blocks

	// Of a SizedVersion.
	index      int
	difference bool
}

// A SizedVersion is a version in a history that is not on this disk.
type SizedVersion struct {
	control.HistoryVersion
	Bytes      int64
	Difference bool // Bytes leaves out what it shares with newer versions
}

// VersionsToDrop returns the indexes of the versions that a history drops to free some bytes.
func VersionsToDrop(versions []SizedVersion, now time.Time, bytes int64) (indexes []int) {
	all := make([]stored, len(versions))
	for i, v := range versions {
		all[i] = stored{HistoryVersion: v.HistoryVersion, space: Space{Bytes: v.Bytes}, index: i, difference: v.Difference}
	}
	for _, v := range versionsToDrop(all, now, Space{Bytes: bytes}, func(stored) bool { return true }) {
		indexes = append(indexes, v.index)
	}
	return indexes
}

const (
	// briefly defines a short-lived version: it stood at its path for less than 1/briefly of the time since then.
	briefly = 16
	// Versions below smallVersion bytes count as equally large, so that among them the oldest is dropped first.
	smallVersion = 64 << 10
	// headStart is added to each age, so that a film that was just deleted costs more than an old letter.
	headStart = 24 * time.Hour
)

// versionsToDrop chooses the versions to remove so that need is freed, among those for which may is true.
func versionsToDrop(all []stored, now time.Time, need Space, may func(stored) bool) []stored {
	c := dropChoice{now: now, need: need, may: may, most: len(all)}
	c.consider(all)
	return c.chosen()
}

// A dropChoice chooses the versions to remove so that need is freed, and remembers no others.
//
// It takes versions in the order of byExpendability until they free enough. Then it puts back those that need not go
// after all, so no small version is lost where a large one has to go anyway.
type dropChoice struct {
	now  time.Time
	need Space
	may  func(stored) bool // whether a version may be taken
	most int               // how many it takes at most

	taken leastExpendableFirst
	freed Space // by those
}

// consider takes the versions of some paths into account. It must get all versions of a path at once.
func (c *dropChoice) consider(versions []stored) {
	for _, v := range rank(versions, c.now, c.need.Bytes > 0) {
		if !c.may(v.stored) {
			continue
		}
		heap.Push(&c.taken, v)
		c.freed = c.freed.plus(v.space)
		for len(c.taken) > c.most || len(c.taken) > 0 && c.need.minus(c.freed).plus(c.taken[0].space).isCovered() {
			c.freed = c.freed.minus(heap.Pop(&c.taken).(*ranked).space)
		}
	}
}

// chosen ends the choice, and returns the versions the oldest first: a difference that goes, too, need not be made
// independent of a newer version.
func (c *dropChoice) chosen() (drop []stored) {
	slices.SortFunc(c.taken, byExpendability)
	for _, v := range c.taken {
		v.dropped = true
	}
	need := c.need.minus(c.freed)
	drop = slices.Grow(drop, len(c.taken))
	for _, v := range slices.Backward(c.taken) {
		if without := need.plus(v.space); without.isCovered() && !v.losesBase() {
			v.dropped, need = false, without
			continue
		}
		drop = append(drop, v.stored)
	}
	slices.SortStableFunc(drop, storedByTime)
	return drop
}

// leastExpendableFirst is a heap.Interface.
type leastExpendableFirst []*ranked

func (h leastExpendableFirst) Len() int           { return len(h) }
func (h leastExpendableFirst) Less(i, j int) bool { return byExpendability(h[i], h[j]) > 0 }
func (h leastExpendableFirst) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *leastExpendableFirst) Push(v any)        { *h = append(*h, v.(*ranked)) }

func (h *leastExpendableFirst) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

func storedByTime(a, b stored) int { return a.Time.Compare(b.Time) }

// A ranked is a version with what decides its place in the order.
type ranked struct {
	stored
	newer   *ranked       // the next version of its path, or nil
	stood   time.Duration // how long it was at its path
	brief   bool          // it is short-lived, and a newer version is kept
	cost    float64       // its space times its age, or the cost of newer if that is higher
	dropped bool
}

// losesBase reports whether v is a difference to a version that is dropped. If it stayed, it would grow by that one.
func (v *ranked) losesBase() bool {
	return v.newer != nil && v.newer.dropped && (v.difference || isDifference(v.File))
}

// rank describes each version. Unless bySize is set, all count as small: where inodes are short, size is no guide.
func rank(all []stored, now time.Time, bySize bool) []*ranked {
	out := make([]*ranked, len(all))
	for i, v := range all {
		out[i] = &ranked{stored: v}
	}
	slices.SortFunc(out, byPathAndTime)
	for i, v := range slices.Backward(out) {
		since, age, size := v.MTime, max(now.Sub(v.Time), 0), int64(smallVersion)
		if i > 0 && out[i-1].Path == v.Path {
			if out[i-1].newer = v; out[i-1].Time.After(since) {
				since = out[i-1].Time
			}
		}
		if bySize {
			size = max(size, v.space.Bytes)
		}
		v.stood, v.cost = v.Time.Sub(since), float64(size)*(age.Seconds()+headStart.Seconds())
		if v.newer != nil {
			v.brief, v.cost = v.stood < age/briefly, max(v.cost, v.newer.cost)
		}
	}
	return out
}

// byExpendability is the order in which versions are dropped. First come the short-lived ones, the shortest-lived
// first. Otherwise a log or a download that is written for hours would drive all other files out of the history. The
// rest follows by cost, the highest first, and so the versions of one path the oldest first.
func byExpendability(a, b *ranked) int {
	switch {
	case a.brief && b.brief:
		return cmp.Or(cmp.Compare(a.stood, b.stood), byPathAndTime(a, b))
	case a.brief:
		return -1
	case b.brief:
		return 1
	}
	return cmp.Or(cmp.Compare(b.cost, a.cost), a.Time.Compare(b.Time), strings.Compare(a.Path, b.Path))
}

func byPathAndTime(a, b *ranked) int {
	return cmp.Or(strings.Compare(a.Path, b.Path), a.Time.Compare(b.Time))
}
