package mountlock

import (
	"fmt"
	"testing"
	"time"

	"resonate/internal/engine/disk/events"
	"resonate/internal/test/fakepeer"
	"resonate/locking"
)

// TestRushOfFiles changes many files at once through a mount, and one file again and again.
func TestRushOfFiles(t *testing.T) {
	now := time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC)
	var q released
	for i := range 100 {
		if got, want := q.rushes(fmt.Sprint(i), now), i >= RushFiles; got != want {
			t.Fatalf("file %d: got %v, want %v", i, got, want)
		}
	}
	if now = now.Add(rushTime + 1); !q.rushes("more", now) {
		t.Error("the rush ends although it goes on")
	}
	for range 100 {
		now = now.Add(rushTime / 50)
		q.rushes("one", now)
	}
	if q.rushes("one", now) {
		t.Error("one file is taken for many")
	}
}

// TestLocksEndInRush releases what was changed, and at last a file that a program has locked, for which another node
// may wait.
func TestLocksEndInRush(t *testing.T) {
	m := &Manager{Events: events.New(nil), released: released{more: make(chan struct{}, 1)}}
	end := func(path string, sure bool) {
		h := &Hold{m: m, o: Options{Sure: sure}, grant: &locking.Grant{}}
		h.scopes = []locking.Scope{{Kind: locking.OnePath, Path: path}}
		h.End()
	}
	for i := range 2 * RushFiles {
		if end(fmt.Sprint(i), false); i == RushFiles-1 {
			<-m.released.more // of the first
		}
	}
	select {
	case <-m.released.more: // of those that have gathered
	case <-time.After(time.Minute):
		t.Fatal("what has gathered is never ended")
	}
	if end("locked", true); len(m.released.more) == 0 {
		t.Error("the end of a lock waits for others")
	}
}

// TestLockIsUsedWhenItsNewestIsHere has a second file be changed under a lock on a directory that was granted for a
// first one, of which the newest version is still asked for.
func TestLockIsUsedWhenItsNewestIsHere(t *testing.T) {
	set, open, pass := fakepeer.OpenBarrier(t)
	first := &Hold{scopes: []locking.Scope{onePath("d/a")}, barrier: open}
	first.grant = &locking.Grant{Scopes: []locking.Scope{{Kind: locking.Tree, Path: "d"}}}
	m := &Manager{}
	m.byPath = map[string][]*Hold{"d/a": {first}}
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
