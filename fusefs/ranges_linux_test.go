//go:build !386 && !arm

package fusefs

import (
	"slices"
	"testing"
)

func TestRangeLocksConflictAndSplitAsOnADisk(t *testing.T) {
	a, b, flock := owner{id: 1}, owner{id: 2}, owner{whole: true, id: 3}
	whole := rangeLock{owner: a, start: 0, end: 99, exclusive: true}
	held := rangeLocks{}.with(whole)
	if got := held.blocker(rangeLock{owner: b, start: 99, end: 200}); got == nil || got.owner != a {
		t.Errorf("a lock that meets an exclusive one: got %+v in the way, want that of a", got)
	}
	for name, l := range map[string]rangeLock{
		"behind it": {owner: b, start: 100, end: 200, exclusive: true}, "its owner's": {owner: a, start: 5, end: 6, exclusive: true},
		"flock": {owner: flock, start: 0, end: 99, exclusive: true},
	} {
		if got := held.blocker(l); got != nil {
			t.Errorf("%s: got %+v in the way, want nothing", name, got)
		}
	}
	held = held.without(rangeLock{owner: a, start: 10, end: 19})
	want := rangeLocks{{owner: a, start: 0, end: 9, exclusive: true}, {owner: a, start: 20, end: 99, exclusive: true}}
	if !slices.Equal(held, want) {
		t.Errorf("after the middle was unlocked: got %+v, want %+v", held, want)
	}
	held = held.with(rangeLock{owner: a, start: 0, end: 99})
	if len(held) != 1 || held.blocker(rangeLock{owner: b, start: 0, end: 5}) != nil || held.blocker(rangeLock{owner: b, start: 0, end: 5, exclusive: true}) == nil {
		t.Errorf("made a shared one: got %+v, want one lock that others may share", held)
	}
}

func TestDeadlockedWaitersAreFound(t *testing.T) {
	a, b, c := owner{id: 1}, owner{id: 2}, owner{id: 3}
	w := waits{a: b, b: c}
	if !w.formsCycle(c, a) {
		t.Error("c for a, who waits for b, who waits for c: want a circle")
	}
	if w.formsCycle(c, owner{id: 4}) {
		t.Error("c for somebody who waits for nobody: want no circle")
	}
}
