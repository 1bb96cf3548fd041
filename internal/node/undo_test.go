package node

import (
	"errors"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/test/safety"
)

// locksUndoable locks the whole folder for a command that can be undone.
func (m *testNode) locksUndoable() control.Lock {
	m.t.Helper()
	q := control.LockRequest{Resource: control.Resource{Below: true}, TTL: 30 * time.Second, Wait: time.Minute, Batch: true, Undo: true}
	held, err := m.Locks().Lock(m.t.Context(), q)
	if err != nil || !held.Undo {
		m.t.Fatalf("lock at %s: %+v, %v", m.name, held, err)
	}
	return held
}

// TestSettle has commands change a file under a lock. A successful command's changes stay. The others are rolled back,
// whether on request, at a plain release, or when the lock is lost.
func TestSettle(t *testing.T) {
	t.Parallel()
	a, b := pairOf(t, map[string]string{"f": "before"})
	held := a.locksUndoable()
	a.write("f", "failed")
	if err := a.Locks().Settle(t.Context(), held.ID, false); err != nil || a.read("f") != "before" {
		t.Errorf("undone: %v, %q", err, a.read("f"))
	}
	a.unlocks(held)
	held = a.locksUndoable()
	a.write("f", "forgotten")
	if _, _, err := a.put(control.FilePut{Path: "g"}, "by a script"); !errors.Is(err, control.ErrNotSynced) {
		t.Errorf("a script puts what would be undone: %v", err)
	}
	a.unlocks(held)
	if got := a.read("f"); got != "before" {
		t.Errorf("let go without a word: %q", got)
	}
	held = a.locksUndoable()
	a.write("f", "lost")
	if _, err := b.Locks().Force(t.Context(), control.Resource{Below: true}, "a test"); err != nil {
		t.Fatal(err)
	}
	if err := a.Locks().Watch(t.Context(), held.ID); !errors.Is(err, control.ErrNotHeld) {
		t.Errorf("watch what is lost: %v", err)
	}
	if err := a.Locks().Settle(t.Context(), held.ID, true); !errors.Is(err, control.ErrNotHeld) || a.read("f") != "before" {
		safety.Errorf(t, "lost: %v, %q", err, a.read("f"))
	}
	held = a.locksUndoable()
	a.write("f", "after")
	if got := b.read("f"); got != "before" {
		t.Errorf("b has seen %q", got)
	}
	if err := a.Locks().Settle(t.Context(), held.ID, true); err != nil {
		t.Error(err)
	}
	a.unlocks(held)
	b.comes("f", "after")
	settled(t, a, b)
}

// TestUndoAfterARestart has a daemon end while a command runs that can be undone: its next run ends the lock, so that
// who runs the command ends that, and then it is undone.
func TestUndoAfterARestart(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "a", map[string]string{"f": "before"})
	eventually(t, "there are locks", func() string {
		if !a.lockService.Guaranteed() {
			return "none yet"
		}
		return ""
	})
	held := a.locksUndoable()
	a.write("f", "half")
	a.end()
	a.start()
	if err := a.Locks().Watch(t.Context(), held.ID); !errors.Is(err, control.ErrNotHeld) {
		t.Errorf("watch after the restart: %v", err)
	}
	if err := a.Locks().Settle(t.Context(), held.ID, true); err == nil || a.read("f") != "before" {
		t.Errorf("settle after the restart: %v, %q", err, a.read("f"))
	}
}
