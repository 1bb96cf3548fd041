package node

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
	"resonate/pkg/fs/safefs"
)

// TestPutsAreNotMerged has a machine be cut off in the moment in which it puts a script's text in place, and another
// script succeed meanwhile: what that one has put stays as it is, though it could be merged, and the other text goes
// beside it.
func TestPutsAreNotMerged(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	for editor, name := range []string{"a", "b", "c"} {
		t.Run("edited on "+name, func(t *testing.T) {
			t.Parallel()
			putsMeet(t, editor)
		})
	}
}

func putsMeet(t *testing.T, editor int) {
	var ms []*testNode
	var cuts atomic.Bool
	ms = trio(t, func(m *testNode) {
		m.session = 3 * time.Second
		m.fault = func(l safefs.Label) error {
			if l != "history.move" || m.name != "c" || !cuts.CompareAndSwap(true, false) {
				return nil
			}
			_, errA := ms[0].Replica().Pause(context.Background(), 0)
			_, errB := ms[1].Replica().Pause(context.Background(), 0)
			return errors.Join(errA, errB)
		}
	})
	a, b, c := ms[0], ms[1], ms[2]
	away := newMachine(t, "away", nil, func(m *testNode) { m.peers = []string{a.address()} })
	away.joins(a)
	allKnow(t, "a away b c", ms...)
	away.end() // it misses the next change, whose base is therefore stored

	edits := ms[editor]
	edits.write("f", lines(nil))
	a.comes("f", lines(nil))
	settled(t, ms...)
	keepBases(t, ms...)
	edits.letsOut("f", lines(map[int]string{5: "a user's"}))
	settled(t, ms...)
	_, v, err := c.get("f")
	if err != nil {
		t.Fatal(err)
	}
	q := control.FilePut{Path: "f", Match: []string{v.Hash}, Wait: time.Minute}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	cuts.Store(true)
	if _, _, err := c.Files().Put(ctx, q, strings.NewReader(lines(map[int]string{1: "c's", 5: "a user's"}))); !errors.Is(err, control.ErrTimeout) {
		t.Fatalf("put of the one that was cut off: %v", err)
	}
	if _, err := c.Replica().Pause(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
	for _, m := range []*testNode{a, b} {
		if _, err := m.Replica().Resume(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	want := lines(map[int]string{5: "a user's", 8: "a's"})
	if _, _, err := a.put(q, want); err != nil {
		t.Fatalf("put meanwhile: %v", err)
	}
	if _, err := c.Replica().Resume(t.Context()); err != nil {
		t.Fatal(err)
	}
	eventually(t, "they meet", func() string {
		if n := len(c.names()); n == 1 && c.read("f") != lines(map[int]string{1: "c's", 5: "a user's", 8: "a's"}) {
			return "not yet"
		}
		return ""
	})
	settled(t, ms...)
	for _, m := range ms {
		if got := m.read("f"); got != want || len(m.names()) != 2 {
			safety.Errorf(t, "%s has %q, and f with %q; want %q", m.name, m.names(), got, want)
		}
	}
}
