package renamelog

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func load(t *testing.T, state string) *Log {
	t.Helper()
	l := new(Log)
	if err := l.Load(state); err != nil {
		t.Fatal(err)
	}
	return l
}

func TestFormerNamesSurviveARestart(t *testing.T) {
	state := t.TempDir()
	l := load(t, state)
	if err := errors.Join(l.Add("first name", "d/f"), l.Add("d", "e\n"), l.Add("x", "y")); err != nil {
		t.Fatal(err)
	}
	l = load(t, state)
	if got, want := l.FormerNames("e\n/f"), []string{"e\n/f", "d/f", "first name"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := l.FormerNames("yy"); len(got) != 1 {
		t.Errorf("a name that only begins like a renamed one: got %q", got)
	}
	if l.Clear(); l.Len() != 0 || load(t, state).Len() != 0 {
		t.Error("renames are left after Clear")
	}
}

// FuzzLoad checks that any file loads, and that writing its renames again gives the same ones.
func FuzzLoad(f *testing.F) {
	f.Add("\"a\" \"b\"\n\"b\" \"c d\\n\"\n", "c d\n/f")
	f.Add("\"a\" \"\"\nnot quoted\n\"a\" \"torn", "a")
	state := f.TempDir()
	f.Fuzz(func(t *testing.T, text, path string) {
		if err := os.WriteFile(filepath.Join(state, fileName), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		l := load(t, state)
		l.FormerNames(path)
		want := l.renames
		l.Clear()
		for _, r := range want {
			if err := l.Add(r[0], r[1]); err != nil {
				t.Fatal(err)
			}
		}
		if got := load(t, state).renames; !slices.Equal(got, want) {
			t.Errorf("wrote %q, loaded %q", want, got)
		}
	})
}
