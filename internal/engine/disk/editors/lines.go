package editors

import (
	"bytes"
	"slices"
	"strconv"
	"time"
)

// versions are the texts that show whether a save was made on the previous version or on the synced one. A text that
// is nil shows nothing.
type versions struct{ previous, synced, saved []byte }

func (v versions) known() bool { return v.previous != nil && v.synced != nil && v.saved != nil }

// changes counts the lines in which the synced text differs from the previous one, by what a save has made of them.
type changes struct {
	taken, missed int // of the added lines: the save has them, or not
	dropped, kept int // of the removed lines: the save lacks them too, or still has them
	takenBlank    int // of those that it has: two users may well both add one
	common        int // the lines of all three texts
	own, deleted  int // the save's other changes: lines that only it has, and lines that only it lacks
}

func (v versions) compare() (c changes) {
	if !v.known() {
		return c
	}
	counts := make(map[string][3]int)
	for i, text := range [...][]byte{v.previous, v.synced, v.saved} {
		for line := range bytes.Lines(text) {
			line = bytes.TrimRight(line, "\r\n")
			n := counts[string(line)]
			n[i]++
			counts[string(line)] = n
		}
	}
	for line, n := range counts {
		previous, synced, saved := n[0], n[1], n[2]
		added, removed := max(0, synced-previous), max(0, previous-synced)
		taken, kept := min(max(0, saved-previous), added), min(max(0, saved-synced), removed)
		c.taken, c.missed = c.taken+taken, c.missed+added-taken
		c.kept, c.dropped = c.kept+kept, c.dropped+removed-kept
		c.own, c.deleted = c.own+max(0, saved-max(previous, synced)), c.deleted+max(0, min(previous, synced)-saved)
		if c.common += min(previous, synced, saved); line == "" {
			c.takenBlank = taken
		}
	}
	return c
}

// missing reports whether the save has the previous text in at least half of the places where the synced one differs.
// An output with a new date in each version has neither of the two there.
func (c changes) missing() bool {
	if c.kept+c.dropped == 0 {
		return c.common > 0 && c.missed > 0 && c.missed >= c.taken
	}
	return c.common > 0 && c.kept >= c.dropped
}

// included reports whether the save has the changes of the synced text, as an output has that is made from the synced
// sources. It may have replaced some of them once more, such as a date.
func (c changes) included() bool {
	if c.missed == 0 {
		return c.kept == 0 && c.taken+c.dropped > 0
	}
	return c.kept == 0 && c.missed <= c.dropped && c.missed <= c.taken-c.takenBlank
}

// distance returns the number of lines in which the save differs from the previous text.
func (c changes) distance() int { return c.taken + c.dropped + c.own + c.deleted }

// renewsTime reports whether the synced text has only replaced lines by the time of its writing, and the save has
// replaced those by its own. Then the save overwrites nothing that a user has typed. The times are the texts' mtimes.
func (v versions) renewsTime(synced, saved int64) bool {
	c := v.compare()
	if c.kept > 0 || c.missed == 0 || c.missed > c.dropped {
		return false
	}
	untimed := versions{v.previous, withoutTimeLines(v.synced, synced), withoutTimeLines(v.saved, saved)}
	return untimed.compare().missed == 0 && len(untimed.saved) < len(v.saved)
}

const (
	longestTimeLine = 80 // in bytes. A longer line has more to say
	slowestWriter   = 5  // the seconds between a program's look at the clock and its last write
)

// withoutTimeLines returns a text without the short lines that show its mtime to the second. The hour may be that of
// another time zone.
func withoutTimeLines(text []byte, mtime int64) (rest []byte) {
	var forms [][]byte
	for ago := range int64(slowestWriter + 2) { // the first is ahead, since the clock of a disk may lag by a tick
		t := time.Unix(mtime/1e9+1-ago, 0)
		forms = append(forms, t.AppendFormat(nil, ":04:05"), strconv.AppendInt(nil, t.Unix(), 10))
	}
	rest = []byte{}
	for line := range bytes.Lines(text) {
		shows := func(form []byte) bool { return bytes.Contains(line, form) }
		if len(line) > longestTimeLine || !slices.ContainsFunc(forms, shows) {
			rest = append(rest, line...)
		}
	}
	return rest
}
