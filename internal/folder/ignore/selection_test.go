package ignore

import (
	"slices"
	"testing"
)

func TestSelectionLeavesOut(t *testing.T) {
	var all Selection
	only := all.With("", false).With("a/b", true).With("a/b/c", false)
	for _, c := range []struct {
		sel         Selection
		path        string
		isDir, want bool
	}{
		{all, "a/b", true, false},
		{only, "file", false, false},
		{only, "other", true, true},
		{only, "a", true, false},
		{only, "a/file", false, false},
		{only, "a/bb", true, true},
		{only, "a/bb/file", false, true},
		{only, "a/b/new/file", false, false},
		{only, "a/b/c", true, true},
		{only, "a/b/c", false, false},
		{only.With("a", true), "a/b/c", true, false},
		{only.Without("a/b"), "a", true, true},
		{only.Graft("x", only, "a"), "x/b", true, false},
		{only.Graft("x", only, "a"), "x/b/c", true, true},
		{all.Graft("x", only, "a"), "x/other", true, true},
	} {
		if got := c.sel.LeavesOut(c.path, c.isDir); got != c.want {
			t.Errorf("%v leaves out %s (directory: %v): got %v, want %v", c.sel.marks, c.path, c.isDir, got, c.want)
		}
	}
}

func TestSelectionDropsNeedlessMarks(t *testing.T) {
	s := NewSelection(map[string]bool{"": true, "a": false, "a/b": false, "a/b/c": true, "d": true})
	if got, want := s.Marks(), []string{"a", "a/b/c"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if !s.With("", true).IsZero() {
		t.Error("marks are left after selecting everything")
	}
}
