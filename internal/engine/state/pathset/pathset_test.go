package pathset

import (
	"fmt"
	"slices"
	"testing"
)

func TestLatestFirstAndOnce(t *testing.T) {
	var s Set
	for _, path := range []string{"a", "b", "a", "c"} {
		s.Add(path)
	}
	if got, want := slices.Collect(s.All()), []string{"c", "b", "a"}; !slices.Equal(got, want) {
		t.Errorf("All = %q, want %q", got, want)
	}
	for path := range s.Drain() {
		if path == "b" {
			break
		}
	}
	if s.Len() != 1 || !s.Has("a") || s.Has("b") {
		t.Errorf("after draining up to b the set has %q, want a", slices.Collect(s.All()))
	}
	if s.Clear(); s.Len() != 0 || s.Has("a") {
		t.Error("the set is not empty after Clear")
	}
}

func TestLargeSetFreesItsMemory(t *testing.T) {
	var s Set
	for i := range small + 1 {
		s.Add(fmt.Sprint(i))
	}
	if n := len(slices.Collect(s.Drain())); n != small+1 || s.has != nil || s.list != nil {
		t.Errorf("drained %d paths and kept room for %d, want %d and 0", n, cap(s.list), small+1)
	}
}
