//go:build unix

package safefs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// withKeptDir runs a test while the clock stands still, and the root keeps the directory d open, which has f and g.
func withKeptDir(t *testing.T, test func(t *testing.T, r *Root, dir string)) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		r := openTest(t, dir, openBeneath)
		must(t, os.Mkdir(dir+"/d", 0o700))
		write(t, dir+"/d/f", "f")
		write(t, dir+"/d/g", "g")
		defer r.KeepDirs()()
		_, err := r.Lstat("d/f")
		must(t, err)
		test(t, r, dir)
	})
}

func TestOnlyStatsFollowAKeptDirectory(t *testing.T) {
	for name, do := range map[string]func(r *Root) error{
		"Create":      func(r *Root) error { _, err := r.Create("", "d/new", 0o600); return err },
		"Mkdir":       func(r *Root) error { return r.Mkdir("", "d/new", 0o700) },
		"MkdirAll":    func(r *Root) error { return r.MkdirAll("", "d/new", 0o700) },
		"Symlink":     func(r *Root) error { return r.Symlink("", "f", "d/new") },
		"Link":        func(r *Root) error { return r.Link("", "d/f", "d/new") },
		"Move":        func(r *Root) error { return r.Move("", "d/f", "new") },
		"MoveAndStat": func(r *Root) error { _, err := r.MoveAndStat("", "d/f", "d/new"); return err },
		"ExchangeIf":  func(r *Root) error { _, _, err := r.ExchangeIf("", "d/f", "d/g", nil); return err },
		"Remove":      func(r *Root) error { return r.Remove("", "d/f") },
		"Chmod":       func(r *Root) error { return r.Chmod("", "d/f", 0o400) },
		"SetMTime":    func(r *Root) error { return r.SetMTime("", "d/f", 1) },
		"Open":        func(r *Root) error { _, err := r.Open("d/f"); return err },
	} {
		withKeptDir(t, func(t *testing.T, r *Root, dir string) {
			outside := t.TempDir() + "/d"
			must(t, os.Rename(dir+"/d", outside))
			must(t, os.Symlink(outside, dir+"/d"))
			if _, err := r.Lstat("d/f"); err != nil {
				t.Fatalf("the directory was not kept open: %v", err)
			}
			if err := do(r); !errors.Is(err, ErrOutside) {
				t.Errorf("%s in a directory that has left the root: got %v, want %v", name, err, ErrOutside)
			}
		})
	}
}

func TestKeptDirectoryIsDropped(t *testing.T) {
	byUser := func(then func(*Root)) func(*Root, string) error {
		return func(r *Root, dir string) error {
			defer then(r)
			return os.Rename(dir+"/d", dir+"/e")
		}
	}
	for name, move := range map[string]func(r *Root, dir string) error{
		"its own move":      func(r *Root, _ string) error { return r.Move("", "d", "e") },
		"the next KeepDirs": byUser(func(r *Root) { r.KeepDirs() }),
		"maxDirAge":         byUser(func(*Root) { time.Sleep(maxDirAge) }),
		"a change in it":    byUser(func(r *Root) { _ = r.Remove("", "d/g") }),
	} {
		withKeptDir(t, func(t *testing.T, r *Root, dir string) {
			must(t, move(r, dir))
			if _, err := r.Lstat("d/f"); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("after %s: got %v, want that the file is gone", name, err)
			}
		})
	}
	withKeptDir(t, func(t *testing.T, r *Root, dir string) {
		must(t, errors.Join(r.Remove("", "d/f"), r.Remove("", "d/g"), r.RemoveDir("", "d"), r.Mkdir("", "d", 0o700)))
		write(t, dir+"/d/f", "new")
		if _, err := r.Lstat("d/f"); err != nil {
			t.Errorf("in a directory that was removed and made again: %v", err)
		}
	})
}

func TestFewDirectoriesAreKept(t *testing.T) {
	dir := t.TempDir()
	r := openTest(t, dir, openBeneath)
	end := r.KeepDirs()
	for i := range 2 * maxOpenDirs {
		must(t, r.MkdirAll("", fmt.Sprint(i, "/d"), 0o700))
		must(t, r.Chmod("", fmt.Sprint(i, "/d"), 0o700))
	}
	kept := len(r.dirs.dirs)
	end()
	if _, err := r.Lstat("0/d"); err != nil || kept != maxOpenDirs || len(r.dirs.dirs) > 0 {
		t.Errorf("%d directories were kept, and %d after the end (%v); want %d and 0", kept, len(r.dirs.dirs), err, maxOpenDirs)
	}
}
