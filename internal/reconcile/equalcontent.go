package reconcile

import (
	"cmp"
	"slices"
	"time"

	"resonate/merkle"
)

// joinEqual returns plan, the result of merging mine and theirs, unless two nodes have each got the same file or
// directory by other means.
//
//   - If one of the modes is a guess, the other version wins, also if the two have a common past.
//   - If one of the disks stores no modes or attributes, the version wins that has them.
//   - If at most the mtimes differ and an author is away, the version wins that was published first. It has come
//     through a store, a disk or a third node, so its author may change it without having heard of the other.
//   - Whichever wins, a file has the date that TakesDate chooses.
//
// A node of an earlier release may join the two the other way round. Both results have the same vector, so Merge
// chooses between them, alike on all nodes.
func joinEqual(plan Plan, mine, theirs *merkle.Entry, authorAway bool) Plan {
	if !mine.Live() || !theirs.Live() || !merkle.SameContent(mine, theirs) {
		return plan
	}
	if Related(mine, theirs) && mine.ModeGuessed == theirs.ModeGuessed || !Concurrent(mine, theirs) {
		return plan
	}
	order := cmp.Or(compareBool(mine.ModeGuessed, theirs.ModeGuessed), compareBool(hasPlainMetadata(mine), hasPlainMetadata(theirs)))
	switch {
	case !sameButMTime(mine.Attributes, theirs.Attributes):
	case authorAway:
		order = cmp.Compare(mine.Version.Stamp, theirs.Version.Stamp)
	case order == 0:
		order = compareBool(TakesDate(mine, theirs), TakesDate(theirs, mine))
	}
	if order < 0 || order == 0 && beats(mine, theirs) {
		return Plan{Entry: joinDated(mine, theirs)}
	}
	return Plan{Entry: joinDated(theirs, mine)}
}

// limitGuess returns e, which may be nil. If its mode is a guess, the group and others lose the rights they lack in
// other, which is a concurrent version of the same path.
func limitGuess(e, other *merkle.Entry) *merkle.Entry {
	if e == nil || !e.ModeGuessed || other == nil || other.Kind != e.Kind || e.Mode&0o077&^other.Mode == 0 {
		return e
	}
	limited := &merkle.Entry{Attributes: e.Attributes, Version: e.Version}
	limited.Mode &^= 0o077 &^ other.Mode
	return limited
}

// CopyEntry returns the version that the conflict copy gets, or nil. A guessed mode is no wider than the winner's.
func (p Plan) CopyEntry() *merkle.Entry { return limitGuess(p.Copy, p.Entry) }

// joinDated is join for equal contents. The result may have the loser's date, but remains the winner's operation: a
// deletion or an edit that has seen the winner replaces it.
func joinDated(winner, loser *merkle.Entry) *merkle.Entry {
	if TakesDate(winner, loser) {
		winner = WithDate(winner, loser.MTime)
	}
	return join(winner, loser)
}

// WithDate returns e with another mtime.
func WithDate(e *merkle.Entry, mtime int64) *merkle.Entry {
	dated := &merkle.Entry{Attributes: e.Attributes, Version: e.Version}
	dated.MTime = mtime
	return dated
}

// firstRealDate is the start of 1981. Images and archives that leave dates out have those of 1970 or 1980.
var firstRealDate = time.Date(1981, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano()

// TakesDate reports whether e is to get the date of other, if the two have never met. The original's date is the
// earlier one, because a copy gets the date on which it is made, unless it is only rounded. The names of a hard-linked
// file keep their date, which they must share.
func TakesDate(e, other *merkle.Entry) bool {
	if e.Kind != merkle.File || !e.Link.IsZero() || !merkle.SameContent(e, other) {
		return false
	}
	own, its := e.MTime, other.MTime
	return its >= firstRealDate && (own < firstRealDate || IsRounded(own, its) || its < own && !IsRounded(its, own))
}

// IsRounded reports whether the mtime have is what an archive or a file system makes of another, exact one.
func IsRounded(have, exact int64) bool {
	off := time.Duration(have - exact).Abs()
	units := []time.Duration{100 * time.Nanosecond, time.Microsecond, time.Millisecond, 10 * time.Millisecond, time.Second, 2 * time.Second}
	return slices.ContainsFunc(units, func(unit time.Duration) bool {
		return have%int64(unit) == 0 && exact%int64(unit) != 0 && off < unit
	})
}

func sameButMTime(a, b merkle.Attributes) bool {
	a.MTime = b.MTime
	return same(&a, &b)
}

// hasPlainMetadata reports whether e has only the metadata that a disk without modes and attributes shows.
func hasPlainMetadata(e *merkle.Entry) bool {
	usual := e.Kind == merkle.File && (e.Mode == 0o644 || e.Mode == 0o444) || e.Kind == merkle.Dir && e.Mode == 0o755
	return usual && len(e.Xattrs) == 0 && e.Link.IsZero() && e.Owner == ""
}
