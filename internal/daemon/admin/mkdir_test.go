package admin

import (
	"os"
	"path/filepath"
	"testing"

	"resonate/internal/ui/locate"
	"resonate/internal/ui/patterns"
)

func TestMakeFolder(t *testing.T) {
	home, state := locate.RealPath(t.TempDir()), t.TempDir()
	for _, gone := range []string{"usb/photos", "disk"} {
		dir := filepath.Join(home, gone)
		if _, err := MakeFolder(dir, state); err != nil {
			t.Fatal(err)
		}
		if err := (patterns.Stopped{Dir: dir, StateHome: state}).BeforeStart(nil); err != nil {
			t.Fatal(err)
		}
	}
	for _, gone := range []string{"usb", "disk/.resonate"} {
		if err := os.RemoveAll(filepath.Join(home, gone)); err != nil {
			t.Fatal(err)
		}
	}
	for path, want := range map[string]bool{"Work/Client A": true, "usb/new": false, "usb/photos/new": false, "disk/a/b": false} {
		dir := filepath.Join(home, path)
		undo := locate.Remember(dir, state)
		_, err := MakeFolder(dir, state)
		if _, missing := os.Stat(filepath.Dir(dir)); (err == nil) != want || (missing == nil) != want {
			t.Errorf("%s: got %v, and for its parent %v; want it made: %v", path, err, missing, want)
		}
		if err := undo(); err != nil || len(locate.Missing(dir)) < 2 {
			t.Errorf("%s: after the undo its parent is left: %v", path, err)
		}
	}
}
