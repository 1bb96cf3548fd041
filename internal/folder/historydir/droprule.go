package historydir

import (
	"cmp"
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

	difference bool // its space leaves out what it shares with newer versions
	index      int  // of a SizedVersion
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
	c := dropChoice{now: now, need: Space{Bytes: bytes}, may: func(stored) bool { return true }, most: len(all)}
	c.consider(all)
	for _, v := range c.chosen() {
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

// A dropChoice chooses the versions to remove so that need is freed, and remembers few others.
//
// It takes versions in the order of byExpendability until they free enough. Then it puts back those that need not go
// after all, so no small version is lost where a large one has to go anyway. A version goes only with all older
// differences of its path, because those may need it. So no removal has to write.
type dropChoice struct {
	now  time.Time
	need Space
	may  func(stored) bool // whether a version may be taken
	most int               // how many it takes at most

	taken []ranked
	cutAt int // the length at which taken is cut next
}

// consider takes the versions of some paths into account. It must get all versions of a path at once.
func (c *dropChoice) consider(versions []stored) {
	needed := make(map[string]bool) // the paths of differences that have to stay
	for _, v := range rank(versions, c.now, c.need.Bytes > 0) {
		if !needed[v.Path] && c.may(v.stored) {
			c.taken = append(c.taken, v)
		} else if isDifference(v.File) {
			needed[v.Path] = true
		}
	}
	if len(c.taken) > c.cutAt {
		c.cut()
	}
}

// cut keeps the most expendable versions that free enough, in order, and returns what is left of the need.
func (c *dropChoice) cut() Space {
	slices.SortFunc(c.taken, byExpendability)
	need, n := c.need, 0
	for ; n < min(len(c.taken), c.most) && !need.isCovered(); n++ {
		need = need.minus(c.taken[n].space)
	}
	c.taken, c.cutAt = c.taken[:n], n+n/4
	return need
}

// chosen ends the choice, and returns the versions, the oldest first.
func (c *dropChoice) chosen() (drop []stored) {
	need, shortened := c.cut(), make(map[string]bool)
	drop = slices.Grow(drop, len(c.taken))
	for _, v := range slices.Backward(c.taken) {
		if without := need.plus(v.space); without.isCovered() && !(v.difference && shortened[v.Path]) {
			need = without
		} else {
			drop, shortened[v.Path] = append(drop, v.stored), true
		}
	}
	slices.SortStableFunc(drop, storedByTime)
	return drop
}

func storedByTime(a, b stored) int { return a.Time.Compare(b.Time) }

// A ranked is a version with what decides its place in the order.
type ranked struct {
	stored
	stood time.Duration // how long it was at its path
	brief bool          // it is short-lived, a newer version is kept, and no older one may need it
	cost  float64       // its space times its age, or the cost of the next version if that is higher
}

// rank describes each version, by path and time. Unless bySize is set, all count as small: where inodes are short, size
// is no guide.
func rank(all []stored, now time.Time, bySize bool) []ranked {
	out := make([]ranked, len(all))
	for i, v := range all {
		out[i].stored = v
	}
	slices.SortFunc(out, byPathAndTime)
	inChain := false
	for i := range out {
		v := &out[i]
		since, age, size := v.MTime, max(now.Sub(v.Time), 0), int64(smallVersion)
		if i > 0 && out[i-1].Path == v.Path && out[i-1].Time.After(since) {
			since = out[i-1].Time
		}
		if bySize {
			size = max(size, v.space.Bytes)
		}
		hasNewer := i+1 < len(out) && out[i+1].Path == v.Path
		v.stood, v.cost = v.Time.Sub(since), float64(size)*(age.Seconds()+headStart.Seconds())
		v.brief = hasNewer && !inChain && v.stood < age/briefly
		inChain = hasNewer && (inChain || isDifference(v.File))
	}
	for i := len(out) - 1; i > 0; i-- {
		if out[i-1].Path == out[i].Path {
			out[i-1].cost = max(out[i-1].cost, out[i].cost)
		}
	}
	return out
}

// byExpendability is the order in which versions are dropped. First come the short-lived ones, the shortest-lived
// first. Otherwise a log or a download that is written for hours would drive all other files out of the history. The
// rest follows by cost, the highest first, and so the versions of one path the oldest first.
func byExpendability(a, b ranked) int {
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

func byPathAndTime(a, b ranked) int {
	return cmp.Or(strings.Compare(a.Path, b.Path), a.Time.Compare(b.Time))
}
