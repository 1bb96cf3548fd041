package pins

import (
	"log/slog"
	"os"
	"slices"
	"testing"
)

// pinned loads the set in a state directory, and pins more paths.
func pinned(t *testing.T, state string, paths ...string) *Set {
	t.Helper()
	s, err := Load(state, slog.New(slog.DiscardHandler))
	if err == nil {
		_, err = s.Change(paths, true)
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestPinsFollowMovesAndAreSaved(t *testing.T) {
	state := t.TempDir()
	s := pinned(t, state, "d/sub", "dd", "file\n")
	s.Move("d", "e", true)
	s.Move("file\n", "backup", false)
	s = pinned(t, state)
	if got, want := s.List(), []string{"backup", "dd", "e/sub", "file\n"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if !s.Covers("e/sub/x/y") || s.Covers("e") {
		t.Errorf("Covers = %v below a pin, %v above it", s.Covers("e/sub/x/y"), s.Covers("e"))
	}
}

func TestUnsavedChangeIsUndone(t *testing.T) {
	state := t.TempDir()
	s := pinned(t, state, "old")
	if err := os.RemoveAll(state); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Change([]string{"new"}, true); err == nil || !slices.Equal(s.List(), []string{"old"}) {
		t.Errorf("got %v and the pins %q, want an error and the old pin", err, s.List())
	}
}
