package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"resonate/internal/daemon/config"
	"resonate/internal/ui/display"
	"resonate/internal/ui/locate"
)

// TestStatusOfAllFolders lists the folders of the user whether a daemon runs or not.
func TestStatusOfAllFolders(t *testing.T) {
	home := t.TempDir()
	vars := map[string]string{"HOME": home, "LOCALAPPDATA": filepath.Join(home, ".local/state")}
	env := func(name string) string { return vars[name] }
	for _, name := range []string{"photos", "gone"} {
		state := filepath.Join(home, ".local/state/resonate", name)
		err := errors.Join(os.MkdirAll(state, 0o700), os.WriteFile(filepath.Join(state, "place"), []byte(filepath.Join(home, name)+"\n"), 0o600))
		if err != nil {
			t.Fatal(err)
		}
	}
	marker := filepath.Join(home, "photos", locate.MarkerDir, locate.MarkerFile)
	if err := errors.Join(os.MkdirAll(filepath.Dir(marker), 0o700), os.WriteFile(marker, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	err := showFolders(t.Context(), &call{Out: &out, Env: env}, false)
	gone, photos := filepath.Join(home, "gone"), filepath.Join(home, "photos")
	want := gone + "    missing; mount its disk, or run resonate start NEWPATH if it was moved, or join again if it is lost; to give it up: resonate remove " + display.ShellWord(gone) + "\n" +
		photos + "  no daemon; start it with: resonate start " + display.ShellWord(photos) + "\n"
	if err != nil || out.String() != want {
		t.Errorf("got %q, %v, want %q", out.String(), err, want)
	}
}

// TestFolderIsMadeForSSH checks that only a new folder with an ssh peer is created.
func TestFolderIsMadeForSSH(t *testing.T) {
	h := config.Homes{State: t.TempDir()}
	known := filepath.Join(t.TempDir(), "known")
	state := filepath.Join(h.State, "resonate", "node")
	if err := errors.Join(os.MkdirAll(state, 0o700), os.WriteFile(filepath.Join(state, "place"), []byte(known+"\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct {
		dir, peer string
		made      bool
	}{
		{filepath.Join(t.TempDir(), "new"), "ssh://me@desktop/~/shared", true},
		{filepath.Join(t.TempDir(), "new"), "desktop:7373", false},
		{known, "ssh://me@desktop/~/shared", false},
	} {
		s := config.New()
		s.Dir = row.dir
		if err := s.Flags.Set("peer", row.peer); err != nil {
			t.Fatal(err)
		}
		if _, err := makeFirst(s, h); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(row.dir); (err == nil) != row.made {
			t.Errorf("%s with peer %s: got %v, want it made: %v", row.dir, row.peer, err, row.made)
		}
	}
}
