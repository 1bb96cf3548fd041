package storehistory

import (
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder/historydir"
	"resonate/merkle"
)

const (
	recordBytes = 256                 // what a version counts besides its blocks
	listedBytes = merkle.HashSize + 4 // of a block in a list
	// maxDropped is how many versions keep their records without their contents.
	maxDropped = 100_000
)

// Kept describes v for the user.
func (v *Version) Kept() control.HistoryVersion {
	e := v.Entry
	return control.HistoryVersion{Path: v.Path, Time: v.Until, Size: e.Size, MTime: time.Unix(0, e.MTime), Kind: e.Kind.String()}
}

// A Choice divides versions into those that keep their contents, and the others.
type Choice struct {
	Kept    []Version // the newest first
	Dropped []Version // only their records stay

	inTree func(merkle.Block) bool
}

// NewChoice keeps each stored version that has not ended before a time. inTree reports whether a current file needs a
// block, which then costs the history nothing.
func NewChoice(all []Version, expired time.Time, inTree func(merkle.Block) bool) *Choice {
	c := &Choice{inTree: inTree}
	for _, v := range slices.SortedStableFunc(slices.Values(all), newestFirst) {
		switch {
		case v.Until.Before(expired):
		case v.Stored:
			c.Kept = append(c.Kept, v)
		case len(c.Dropped) < maxDropped:
			c.Dropped = append(c.Dropped, v)
		}
	}
	return c
}

func newestFirst(a, b Version) int { return b.Until.Compare(a.Until) }

// measure returns the space of each kept version, and the sum. A block counts for the newest version that has it.
func (c *Choice) measure() (each []historydir.SizedVersion, bytes int64) {
	counted := make(map[merkle.Hash]int)
	for i, v := range c.Kept {
		sized := historydir.SizedVersion{HistoryVersion: v.Kept(), Bytes: recordBytes + listedBytes*int64(len(v.Blocks))}
		for _, b := range v.Blocks {
			if user, ok := counted[b.Hash]; ok {
				sized.Difference = sized.Difference || user != i
			} else if !c.inTree(b) {
				counted[b.Hash] = i
				sized.Bytes += int64(b.Size)
			}
		}
		each, bytes = append(each, sized), bytes+sized.Bytes
	}
	return each, bytes
}

// Size returns how many files and links are kept, and the bytes of all kept versions before compression.
func (c *Choice) Size() (versions int, bytes int64) {
	for _, v := range c.Kept {
		if !v.Entry.IsDir() && v.MovedTo == "" {
			versions++
		}
	}
	_, bytes = c.measure()
	return versions, bytes
}

// Limit drops versions by the rule of every history, until the others take at most some bytes. It returns them.
func (c *Choice) Limit(most int64, now time.Time) (dropped []Version) {
	for { // a version frees less than its space if an older one has the same blocks
		each, bytes := c.measure()
		if bytes <= max(most, 0) {
			return dropped
		}
		chosen := make(map[Key]bool)
		for _, i := range historydir.VersionsToDrop(each, now, bytes-most) {
			chosen[KeyOf(c.Kept[i].Earlier)], dropped = true, append(dropped, c.Kept[i])
		}
		c.Drop(func(v Version) bool { return chosen[KeyOf(v.Earlier)] })
	}
}

// Drop drops the kept versions that match.
func (c *Choice) Drop(match func(Version) bool) {
	c.Kept = slices.DeleteFunc(c.Kept, func(v Version) bool {
		matches := match(v)
		if matches && len(c.Dropped) < maxDropped {
			c.Dropped = append(c.Dropped, v)
		}
		return matches
	})
}
