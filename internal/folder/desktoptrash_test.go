package folder

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"resonate/merkle"
)

// claimAt returns the rules of a new folder at dir.
func claimAt(t *testing.T, dir string) *Rules {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	fo, err := Claim(Options{Dir: dir, StateHome: t.TempDir(), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { fo.Close() })
	return fo.Rules
}

func TestDesktopTrashIsIgnored(t *testing.T) {
	home := t.TempDir()
	t.Setenv("XDG_DATA_HOME", filepath.Join(home, "state"))
	rules := claimAt(t, home)
	for path, want := range map[string]bool{
		".local/share/Trash/info/a.trashinfo": true, "anna/.local/share/Trash": true, "state/Trash/files": true,
		".Trash-1000/expunged/1": true, "disk/.Trash-0": true, ".Trash/1000/files/a": true, ".var/app/a.b/data/Trash": true,
		"Trash/files/a": false, "mail/Trash": false, ".trash/1000": false, ".Trash-old": false, ".Trash/a": false, "1000": false,
	} {
		if ignored, in := rules.Ignored(path, true), rules.InTrash(path); ignored != want || in != want {
			t.Errorf("%s: ignored %v, in a trash %v; want %v", path, ignored, in, want)
		}
	}
	if !rules.MayExclude("disk", slices.Values([]string{".Trash-0"})) {
		t.Error("MayExclude misses a trash")
	}
	if !claimAt(t, filepath.Join(t.TempDir(), ".local", "share")).Ignored("Trash", true) {
		t.Error("the trash at the top of the folder ~/.local/share is not ignored")
	}
}

func TestSyncedTrashIsReportedAsStopped(t *testing.T) {
	const bin = ".local/share/Trash"
	home := t.TempDir()
	rules, old := claimAt(t, home), filepath.Join(home, bin, "files", "old")
	if err := os.MkdirAll(old, 0o700); err != nil {
		t.Fatal(err)
	}
	var tree merkle.Tree
	if rules.Ignored(bin, true); len(rules.Notes(&tree)) > 0 {
		t.Errorf("a trash that was never synced has the notes %v", rules.Notes(&tree))
	}
	for _, path := range []string{".local", ".local/share", bin, bin + "/files", bin + "/files/old"} {
		tree.Put(path, &merkle.Entry{Kind: merkle.Dir})
	}
	if notes := rules.Notes(&tree); len(notes) != 1 || notes[0].Path != bin || notes[0].Remedy == "" {
		t.Errorf("got %v, want a warning about %s", notes, bin)
	}
	if err := os.Remove(old); err != nil {
		t.Fatal(err)
	}
	if notes := rules.Notes(&tree); len(notes) != 1 || notes[0].Remedy != "" {
		t.Errorf("after the trash was emptied: got %v, want a mere note", notes)
	}
}
