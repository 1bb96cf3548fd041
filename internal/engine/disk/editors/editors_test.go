package editors

import (
	"os"
	"testing"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/internal/test/fixture"
	"resonate/merkle"
)

var peer, self = merkle.NodeID{1}, merkle.NodeID{2}

func newList(f *fixture.Fixture) *List {
	l := New(Config{Self: self, Folder: f.Folder, Tree: &f.Catalog.Tree, Log: f.Log, Recorded: f.Catalog.CurrentDisk})
	l.Load()
	return l
}

func TestLockFiles(t *testing.T) {
	for _, path := range LockFiles("d/letter.odt") {
		if got := DocumentOf(path); got != "d/letter.odt" {
			t.Errorf("DocumentOf(%q) = %q", path, got)
		}
	}
	for _, path := range []string{"d/letter.odt", ".swp", "d/.#", ".~lock.#", ".#d/f"} {
		if got := DocumentOf(path); got != "" {
			t.Errorf("DocumentOf(%q) = %q", path, got)
		}
	}
}

func TestOldNameThatComesBack(t *testing.T) {
	for _, row := range []struct {
		name     string
		open     bool
		lockFile string
		author   merkle.NodeID
		split    bool
	}{
		{"the file is open", true, "", self, true},
		{"the lock file has moved along", false, "last/.~lock.f#", self, true},
		{"it was closed long ago", false, "", self, false},
		{"a peer has made it", true, "", peer, false},
	} {
		t.Run(row.name, func(t *testing.T) {
			f, now := fixture.New(t), time.Now()
			isOpen := func(path string) bool { return row.open && path == "last/f" }
			if row.lockFile != "" {
				if err := os.Mkdir(f.Path("last"), 0o755); err != nil {
					t.Fatal(err)
				}
				f.Write(row.lockFile, "user")
			}
			l := newList(f)
			l.Renamed("draft", "final", []string{"draft/f"})
			l.Renamed("final", "last", nil)
			f.Catalog.PutEntry("last/f", fixture.File("old", peer, 2))
			l.Save()
			l = newList(f)
			l.CheckFiles(now, isOpen)
			l.CheckFiles(now.Add(time.Hour), isOpen)
			f.Catalog.PutEntry("draft/f", fixture.File("saved", row.author, 3))
			got := l.CheckFiles(now.Add(time.Hour), isOpen)
			if listed := len(got) == 1 && got[0].Old == "draft/f" && got[0].New == "last/f"; listed != row.split {
				t.Errorf("the splits are %v", got)
			}
			if again := l.CheckFiles(now.Add(time.Hour), isOpen); len(again) > 0 {
				t.Errorf("reported again: %v", again)
			}
		})
	}
}

func FuzzLoad(f *testing.F) {
	fx := fixture.New(f)
	l := newList(fx)
	l.Renamed("a", "b", []string{"a"})
	l.replaced["c"] = &replaced{path: "c", opened: fixture.File("old", peer, 1), inode: 1, unread: true}
	l.Save()
	data, err := os.ReadFile(statefile.Editors.Path(l.Folder.State))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data)
	f.Fuzz(func(t *testing.T, data []byte) {
		if err := os.WriteFile(statefile.Editors.Path(l.Folder.State), data, 0o600); err != nil {
			t.Fatal(err)
		}
		loaded := newList(fx)
		defer loaded.Close()
		if len(loaded.replaced) > maxListed || len(loaded.renamed) > maxListed {
			t.Errorf("loaded %d files and %d renames", len(loaded.replaced), len(loaded.renamed))
		}
	})
}
