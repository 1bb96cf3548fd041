// Package burstundo remembers the part of a burst that was already published, so that "resonate held revert" undoes
// that part too.
//
// A burst is held only once it is large, and a slow one is published again when its rate drops. So some of its
// deletions and rewrites reach the peers. A List groups the published ones:
//
//   - Changes that follow each other without a pause are a series. A series of only a few changes is ordinary work,
//     and is forgotten.
//   - Larger series form a run, for as long as the guard against bursts would count them together. A run is stored on
//     disk, and is forgotten if it ends without a hold.
//   - If a change is held during a run, the run is kept until the user decides.
//   - A revert marks its changes as due, and a Worker then restores the earlier versions. Nothing is undone earlier.
package burstundo

import (
	"errors"
	"iter"
	"maps"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/audit"
	"resonate/internal/folder/statefile"
	"resonate/internal/reconcile"
)

const (
	pause = 2 * time.Second // changes with a longer gap between them are separate series
	few   = 12              // up to this many changes without a pause are ordinary work
)

// A Change is what a burst has done to a path.
type Change struct {
	At      time.Time         // just before its first change was published
	Deleted bool              // false if the file was rewritten
	Left    audit.ContentHash // the content after its last rewrite

	stage stage
}

// A stage says whether a published change of a burst waits for the user's decision, or is to be reverted. The values
// are stored on disk.
type stage int

const (
	sent stage = iota // published, and no change of its burst is held for approval
	held              // published, and a later change of its burst is held for approval
	due               // the user has asked to revert it
)

// A List has the already published changes of bursts of deletions or rewrites. It belongs to a replica's loop.
type List struct {
	state   string
	changes map[string]Change
	// due counts the changes that the user has asked to revert.
	due int
	// awaits says that a burst was held for approval since the last call of Decided.
	awaits bool

	series map[string]Change // the latest changes without a pause, until they count as a burst
	large  bool              // the latest changes are many enough to count as a burst
	last   time.Time         // when series last got a new path
	runEnd time.Time         // when the current burst was last extended; zero if there is none
	isHeld bool              // a change of the current burst is held for approval
}

// Load reads the list in a node's state directory. It skips what it cannot read: the user can still undo those changes
// with resonate restore.
func Load(state string) *List {
	l := &List{state: state, changes: make(map[string]Change), series: make(map[string]Change)}
	var c Change
	var at int64
	var left []byte
	var path string
	_ = statefile.Burst.Scan(state, func() {
		if len(left) == len(c.Left) && folder.Allowed(path) == nil {
			c.At, c.Left = time.UnixMicro(at), audit.ContentHash(left)
			l.changes[path] = c
		}
	}, &c.stage, &at, &c.Deleted, &left, &path)
	for _, c := range l.changes {
		if l.awaits = l.awaits || c.stage == held; c.stage == due {
			l.due++
		} else if c.At.After(l.runEnd) {
			l.runEnd, l.isHeld = c.At, c.stage == held
		}
	}
	return l
}

func appendLine(b []byte, path string, c Change) []byte {
	return statefile.Burst.AppendLine(b, c.stage, c.At.UnixMicro(), c.Deleted, c.Left[:], path)
}

// save replaces the stored list.
func (l *List) save() error {
	var text []byte
	l.due = 0
	for path, c := range l.changes {
		if text = appendLine(text, path, c); c.stage == due {
			l.due++
		}
	}
	if len(text) == 0 {
		return statefile.Burst.Remove(l.state)
	}
	return statefile.Burst.Write(l.state, text)
}

// extend appends lines to the stored list. They survive a kill of the process.
func (l *List) extend(lines []byte) error {
	if len(lines) == 0 {
		return nil
	}
	return statefile.Burst.Append(l.state, lines)
}

// Sent adds changes that are being published, and have waited since began. Only the first change of a path prolongs the
// current series of changes. Otherwise a program that keeps saving one file would keep the series from ever ending.
func (l *List) Sent(changes map[string]Change, began, now time.Time) error {
	err := l.Expire(began)
	for path, c := range changes {
		if first, known := l.series[path]; known {
			c.At = first.At
		} else if !l.large || !l.isInRun(path) {
			l.last = now
		}
		l.series[path] = c
	}
	if l.large = l.large || len(l.series) > few; l.large {
		err = errors.Join(err, l.extend(l.joinRun()))
	}
	return err
}

func (l *List) isInRun(path string) bool {
	c, known := l.changes[path]
	return known && c.stage != due
}

// joinRun adds the latest series of changes to the current burst, and returns the lines to append to the stored list.
func (l *List) joinRun() (lines []byte) {
	for path, c := range l.series {
		if l.isInRun(path) {
			c.At, c.stage = l.changes[path].At, l.changes[path].stage
		} else if l.IsDue(path) {
			continue
		}
		if l.isHeld {
			c.stage = held
		}
		l.changes[path], lines = c, appendLine(lines, path, c)
	}
	clear(l.series)
	l.runEnd = l.last
	return lines
}

// Held records that changes, which have waited since began, are now held for approval as a burst. The part of the burst
// that was already published is then remembered until the user decides.
func (l *List) Held(began, now time.Time) error {
	err, isFirst := l.Expire(began), !l.isHeld
	l.isHeld, l.awaits, l.large, l.last = true, true, true, now
	if lines := l.joinRun(); !isFirst {
		return errors.Join(err, l.extend(lines))
	}
	for path, c := range l.changes {
		c.stage = max(c.stage, held)
		l.changes[path] = c
	}
	return errors.Join(err, l.save())
}

// Expire ends the latest series of changes, and the current burst, if no change has come for long enough. It then
// forgets the changes of a burst that was never held for approval.
func (l *List) Expire(now time.Time) error {
	if now.Sub(l.last) > pause {
		l.large = false
		clear(l.series)
	}
	if l.runEnd.IsZero() || now.Sub(l.runEnd) <= reconcile.BurstMemory {
		return nil
	}
	l.runEnd, l.isHeld = time.Time{}, false
	return l.drop(func(_ string, c Change) bool { return c.stage == sent })
}

// drop removes the chosen changes.
func (l *List) drop(chosen func(string, Change) bool) error {
	before := len(l.changes)
	if maps.DeleteFunc(l.changes, chosen); len(l.changes) == before {
		return nil
	}
	l.changes = maps.Collect(maps.All(l.changes)) // a map does not shrink
	return l.save()
}

// Discount forgets changes that have turned out to be harmless.
func (l *List) Discount(harmless map[string]bool) error {
	if len(harmless) == 0 {
		return nil
	}
	maps.DeleteFunc(l.series, func(path string, _ Change) bool { return harmless[path] })
	return l.drop(func(path string, c Change) bool { return harmless[path] && c.stage != due })
}

// Awaits reports whether a burst was held for approval since the last call of Decided.
func (l *List) Awaits() bool { return l.awaits }

// CountHeld counts the published changes of bursts that wait for approval, and those of them that are still in effect:
// rewrites, and deletions of a path that is gone.
func (l *List) CountHeld(isGone func(path string) bool) (all, inEffect int) {
	for path, c := range l.changes {
		if c.stage != held {
			continue
		}
		if all++; !c.Deleted || isGone(path) {
			inEffect++
		}
	}
	return all, inEffect
}

// Revert marks the covered, already published changes of held bursts to be undone, and returns their number. rewrites
// says that the held part of the burst has rewrites. If it has none, and only a few were published, those are taken for
// a user's saves and stay.
func (l *List) Revert(covers func(path string) bool, rewrites bool) (n int, err error) {
	rewritten := 0
	for _, c := range l.changes {
		if c.stage != sent && !c.Deleted {
			rewritten++
		}
	}
	for path, c := range l.changes {
		if c.stage == held && covers(path) && (c.Deleted || rewrites || rewritten > few) {
			c.stage = due
			l.changes[path] = c
			n++
		}
	}
	if n > 0 {
		err = l.save()
	}
	return n, err
}

// RevertDeletions marks all published deletions of held bursts to be undone, and counts them. The rewrites stay
// undecided.
func (l *List) RevertDeletions() (int, error) {
	return l.Revert(func(path string) bool { return l.changes[path].Deleted }, false)
}

// Keep removes the covered changes from the list, so that they are not undone. It returns how many of them were marked
// to be undone.
func (l *List) Keep(covers func(path string) bool) (n int, err error) {
	before := l.due
	err = l.drop(func(path string, _ Change) bool { return covers(path) })
	return before - l.due, err
}

// Decided forgets all changes that are not marked to be undone. Call it when no change of a burst needs approval any
// more.
func (l *List) Decided() error {
	clear(l.series)
	l.large, l.runEnd, l.isHeld, l.awaits = false, time.Time{}, false, false
	return l.drop(func(_ string, c Change) bool { return c.stage != due })
}

// IsDue reports whether the change of a path is to be taken back.
func (l *List) IsDue(path string) bool { return l.due > 0 && l.changes[path].stage == due }

// Due yields the changes that are to be taken back.
func (l *List) Due() iter.Seq2[string, Change] {
	return func(yield func(string, Change) bool) {
		if l.due == 0 {
			return
		}
		for path, c := range l.changes {
			if c.stage == due && !yield(path, c) {
				return
			}
		}
	}
}

// AnyDue reports whether a covered change is to be taken back. If covers is nil, all count.
func (l *List) AnyDue(covers func(path string) bool) bool {
	for path := range l.Due() {
		if covers == nil || covers(path) {
			return true
		}
	}
	return false
}
