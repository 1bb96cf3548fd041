package store_test

import (
	"os"
	"testing"

	"resonate/internal/store/memory"
)

func TestMachinesThatAreNeverOnTogether(t *testing.T) {
	w := newWorld(t)
	large := noise("d/large", 1, 1<<20)
	a := w.join("a", "f=one", "d/g=two", "empty=", large)
	a.stop()
	b := w.join("b", "own=three")
	b.has("f=one", "d/g=two", "empty=", large, "own=three")
	b.write("f=edited")
	w.must(os.Remove(b.path("d/g")))
	b.sync()
	b.stop()
	a.start()
	a.sync()
	a.has("f=edited", "empty=", large, "own=three")
	a.reports("")
	if s := a.Status(); !s.Uploaded || len(s.Heads) != 2 || s.Size < 1<<20 {
		t.Errorf("the status is %+v", s)
	}
	a.stop()
	w.join("c").has("f=edited", "empty=", large, "own=three")
}

func TestIdleMachinesOnlyList(t *testing.T) {
	w := newWorld(t)
	a, b := w.join("a", "f=one", "g=two"), w.join("b")
	w.must(os.Remove(a.path("g")))
	for range 2 {
		a.sync()
		b.sync()
	}
	for _, m := range []*machine{a, b, a, b} {
		m.takeCalls()
		m.sync()
		w.must(m.Flush(t.Context()))
		if calls := m.takeCalls(); len(calls) != 1 || calls[0].Op != memory.List {
			t.Errorf("%s has made the requests %v, want one listing", m.name, calls)
		}
	}
}
