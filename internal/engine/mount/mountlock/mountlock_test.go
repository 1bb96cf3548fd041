package mountlock

import (
	"testing"

	"resonate/internal/engine/state/loop"
	"resonate/internal/test/fakepeer"
	"resonate/locking"
)

// TestOnlyProgramLocksEndAtOnceDuringAFloodOfEvents releases what was changed, and a file that a program has locked,
// for which another node may wait.
func TestOnlyProgramLocksEndAtOnceDuringAFloodOfEvents(t *testing.T) {
	var q released
	changed, locked := &PathLock{path: "changed"}, &PathLock{path: "locked", o: Options{Guaranteed: true}}
	if got := q.pauseFor(changed, false); got != 0 {
		t.Errorf("a single change waits for %v", got)
	}
	if got := q.pauseFor(changed, true); got != rushPause {
		t.Errorf("a change in a rush waits for %v, want %v", got, rushPause)
	}
	if got := q.pauseFor(locked, true); got != 0 {
		t.Errorf("the end of a lock waits for %v", got)
	}
	m := &Manager{ending: []*PathLock{changed}}
	if got := m.checkInterval(100_000); got != longestRest {
		t.Errorf("many changes are checked every %v, want %v", got, longestRest)
	}
	if m.ending = append(m.ending, locked); m.checkInterval(100_000) != loop.PollInterval {
		t.Error("the end of a lock is checked as rarely as the others")
	}
}

// TestLockIsUsedWhenItsNewestIsHere has a second file be changed under a lock on a directory that was granted for a
// first one, of which the newest version is still asked for.
func TestLockIsUsedWhenItsNewestIsHere(t *testing.T) {
	set, open, pass := fakepeer.OpenBarrier(t)
	first := &PathLock{scopes: []locking.Scope{onePath("d/a")}, barrier: open}
	first.grant = &locking.Grant{Scopes: []locking.Scope{{Kind: locking.Tree, Path: "d"}}}
	m := &Manager{}
	m.byPath = map[string][]*PathLock{"d/a": {first}}
	m.Barriers = set
	if got := m.pendingBarrier([]locking.Scope{onePath("d/b")}); got != first.barrier {
		t.Errorf("below the directory: got %v, want to wait", got)
	}
	if got := m.pendingBarrier([]locking.Scope{onePath("e")}); got != nil {
		t.Errorf("beside it: got %v, want not to wait", got)
	}
	pass()
	if got := m.pendingBarrier([]locking.Scope{onePath("d/b")}); got != nil {
		t.Errorf("when all is reported: got %v, want not to wait", got)
	}
}
