package conflicts

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"resonate/internal/control"
	"resonate/internal/engine/disk/tempfiles"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/internal/test/fixture"
	"resonate/merkle"
)

// A fakeHost notes which paths it is to scan.
type fakeHost struct {
	Host
	decided []string
	open    map[string]error
}

func (*fakeHost) Splits(string) []reconcile.Split { return nil }
func (*fakeHost) NodeName(string) string          { return "other" }
func (h *fakeHost) Decided(path string)           { h.decided = append(h.decided, path) }

func (h *fakeHost) CheckClosed(path string) error { return h.open[path] }

func TestKeepTheirs(t *testing.T) {
	f := fixture.New(t)
	host := new(fakeHost)
	r := New(Config{Folder: f.Folder, Catalog: f.Catalog, Loop: f.Loop, Temps: tempfiles.New(f.Folder, f.History, f.Loop, nil), Host: host, Log: f.Log})
	copyPath := reconcile.ConflictPath("f", f.Sync("f", "mine"))
	f.Sync(copyPath, "theirs")
	if n, err := r.CountConflicts(t.Context()); n != 1 || err != nil {
		t.Errorf("CountConflicts = %d, %v, want 1", n, err)
	}
	for _, path := range []string{"f", copyPath} {
		host.open = map[string]error{path: errors.New("in use")}
		if _, err := r.Resolve(t.Context(), "f", control.KeepTheirs); err == nil || f.Read("f") != "mine" {
			t.Errorf("while %s is open: got %v and %q, want an error and mine", path, err, f.Read("f"))
		}
	}
	*host = fakeHost{}
	if _, err := r.Resolve(t.Context(), "f", control.KeepTheirs); err != nil {
		t.Fatal(err)
	}
	if want := []string{copyPath, "f"}; f.Read("f") != "theirs" || !slices.Equal(host.decided, want) {
		t.Errorf("f has %q, and %q are scanned, want theirs and %q", f.Read("f"), host.decided, want)
	}
	if kept := f.History.KeptVersions("f", 2); len(kept) != 1 || f.Read(kept[0].File) != "mine" {
		t.Errorf("the history has %v, want the replaced file", kept)
	}
}

// Git deletes the copy of a branch once that is merged. The tree has the copy until the deletion is published.
func TestCopyThatGitHasDeleted(t *testing.T) {
	f := fixture.New(t)
	r := New(Config{Folder: f.Folder, Catalog: f.Catalog, Loop: f.Loop, Host: new(fakeHost), Log: f.Log})
	for _, dir := range []string{".git", ".git/refs", ".git/refs/heads"} {
		if err := os.Mkdir(f.Path(dir), 0o700); err != nil {
			t.Fatal(err)
		}
		f.Do(func() { f.Catalog.PutEntry(dir, &merkle.Entry{Kind: merkle.Dir}) })
	}
	const branch = ".git/refs/heads/main"
	f.Sync(".git/HEAD", "ref: refs/heads/main\n")
	copyPath := reconcile.ConflictPath(branch, f.Sync(branch, "mine"))
	f.Sync(copyPath, "theirs")
	if err := os.Remove(f.Path(copyPath)); err != nil {
		t.Fatal(err)
	}
	if done, err := r.Resolve(t.Context(), branch, control.KeepBoth); err != nil || len(done.Copies) != 0 {
		t.Errorf("keep both: got %v, %v, want no copies and no error", done.Copies, err)
	}
	if _, err := r.Resolve(t.Context(), branch, control.KeepTheirs); err == nil {
		t.Error("keep the deleted copy: got no error")
	}
	f.Do(func() { f.Catalog.Record(copyPath).SetDisk(index.Disk{}) })
	if _, err := r.Resolve(t.Context(), branch, control.KeepBoth); err == nil {
		t.Error("a copy that is not downloaded: got no error")
	}
}

// A file's conflict is found by either of its names, and without a look at its neighbours.
func TestFindingAConflictCostsTheSameInALargeDirectory(t *testing.T) {
	f := fixture.New(t)
	r := New(Config{Folder: f.Folder, Catalog: f.Catalog, Loop: f.Loop, Host: new(fakeHost), Log: f.Log})
	find := func(path, want string) {
		t.Helper()
		if list, err := r.Conflicts(t.Context(), path); err != nil || len(list) != 1 || list[0].Path != want || len(list[0].Copies) != 1 {
			t.Fatalf("%s: got %+v, %v, want the one copy of %s", path, list, err, want)
		}
	}
	for _, name := range []string{"f", strings.Repeat("long", 60) + "1.txt", strings.Repeat("long", 60) + "2.txt"} {
		copyPath := reconcile.ConflictPath(name, f.Sync(name, "mine"))
		e := f.Sync(copyPath, "theirs")
		f.Do(func() { Note(r, copyPath, e) })
		find(name, name)
		find(copyPath, name)
	}
	cost := func() float64 { return testing.AllocsPerRun(10, func() { find("f", "f") }) }
	small := cost()
	f.Do(func() {
		e := *f.Catalog.Tree.Get("f")
		for i := range 1000 {
			path := reconcile.ConflictPath(fmt.Sprint(i), &e)
			f.Catalog.PutEntry(path, &e)
			Note(r, path, &e)
		}
	})
	if large := cost(); large > 2*small {
		t.Errorf("got %v allocations beside 1,000 other conflicts, and %v before", large, small)
	}
}
