package safefs

import (
	"errors"
	"io/fs"
	"path/filepath"
	"testing"
)

// What stands at a path after a move is reported as Lstat tells it.
func TestMovesTell(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "a"), "a")
	write(t, filepath.Join(dir, "d/b"), "bb")
	r, err := Open(dir)
	must(t, err)
	defer r.Close()
	same := func(what, path string, reported Info) {
		t.Helper()
		if want, err := r.Lstat(path); err != nil || reported != want {
			t.Errorf("%s tells %+v of %s, want %+v (%v)", what, reported, path, want, err)
		}
	}
	info, err := r.MoveAndStat("move", "a", "d/a")
	must(t, err)
	same("MoveAndStat", "d/a", info)
	a, b, err := r.ExchangeIf("exchange", "d/a", "d/b", nil)
	must(t, err)
	same("ExchangeIf", "d/a", a)
	same("ExchangeIf", "d/b", b)
	if _, err := r.MoveAndStat("move", "d/a", "d/b"); !errors.Is(err, fs.ErrExist) {
		t.Errorf("MoveAndStat over something that is there: %v", err)
	}
	if _, err := r.MoveAndStat("move", "d/a", "d/../../a"); err == nil {
		t.Error("MoveAndStat has left the root")
	}
}

// An inode keeps the time at which it was made, whatever is done to it.
func TestBorn(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "a"), "a")
	r, err := Open(dir)
	must(t, err)
	defer r.Close()
	first, err := r.BirthTime("a")
	must(t, err)
	must(t, r.Move("move", "a", "b"))
	must(t, r.SetMTime("time", "b", 1))
	if now, err := r.BirthTime("b"); err != nil || now != first {
		t.Errorf("made at %d by now, %v; want %d", now, err, first)
	}
	if _, err := r.BirthTime("a"); err == nil {
		t.Error("of what is not there the same is reported")
	}
}
