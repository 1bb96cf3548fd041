package postponed

import (
	"os"
	"slices"
	"testing"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/internal/test/fixture"
	"resonate/merkle"
)

var peer, self = merkle.NodeID{1}, merkle.NodeID{2}

// storeDatabase returns a Store with a peer's second version of a database. Its log is the synced one.
func storeDatabase(t testing.TB) (*fixture.Fixture, *Store, *merkle.Entry) {
	t.Helper()
	f := fixture.New(t)
	f.Catalog.PutEntry("x.db", fixture.File("first", peer, 1))
	f.Catalog.PutEntry("x.db-wal", fixture.File("log", peer, 1))
	s, e, temp := New(f.Folder, &f.Catalog.Tree, f.Log), fixture.File("second", peer, 2), f.Folder.TempName()
	f.Write(temp, "second")
	if err := s.PutContent(temp, e.Content, time.Now()); err != nil {
		t.Fatal(err)
	}
	s.Put(Set{{Path: "x.db-journal"}, {Path: "x.db-wal"}, {Path: "x.db", Entry: e, Blocks: merkle.BlocksIn([]byte("second"))}}, time.Now())
	s.PruneAndSave()
	return f, s, e
}

func TestSetEndsWithAChangeOfAnyOfItsFiles(t *testing.T) {
	for _, row := range []struct {
		name, path string
		entry      *merkle.Entry
		stays      bool
	}{
		{"a commit", "x.db-wal", fixture.File("longer", self, 5), false},
		{"a new rollback journal", "x.db-journal", fixture.File("undo", self, 5), false},
		{"a write", "x.db", fixture.File("mine", self, 5), false},
		{"it is applied", "x.db", fixture.File("second", peer, 2), false},
		{"an empty journal", "x.db-journal", fixture.File("", self, 5), true},
		{"another file", "y.db", fixture.File("mine", self, 5), true},
	} {
		t.Run(row.name, func(t *testing.T) {
			f, s, e := storeDatabase(t)
			f.Catalog.PutEntry(row.path, row.entry)
			if got := s.Has("x.db", e); got != row.stays { // before PruneAndSave, since a peer may ask at any time
				t.Errorf("Has = %v, want %v", got, row.stays)
			}
			s.PruneAndSave()
			if _, err := os.Stat(f.Path(contentDir)); (err == nil) != row.stays {
				t.Errorf("the directory of the contents: %v", err)
			}
		})
	}
}

func TestLoad(t *testing.T) {
	for _, row := range []struct {
		name, content string
		unclean, want bool
	}{
		{"whole", "second", true, true},
		{"torn", "\x00\x00\x00\x00\x00\x00", true, false},
		{"cut short", "sec", false, false},
	} {
		t.Run(row.name, func(t *testing.T) {
			f, _, e := storeDatabase(t)
			f.Write(fileOf(e.Content), row.content)
			s := New(f.Folder, &f.Catalog.Tree, f.Log)
			s.Load(row.unclean)
			s.PruneAndSave()
			if got := slices.Equal(s.Paths(), []string{"x.db"}); got != row.want {
				t.Errorf("the paths are %v", s.Paths())
			}
			if got := f.Read(fileOf(e.Content)); (got != "") != row.want {
				t.Errorf("the content is %q", got)
			}
		})
	}
}

func FuzzLoad(f *testing.F) {
	fx, s, _ := storeDatabase(f)
	data, err := os.ReadFile(statefile.Waiting.Path(s.folder.State))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data)
	f.Fuzz(func(t *testing.T, data []byte) {
		if err := os.WriteFile(statefile.Waiting.Path(s.folder.State), data, 0o600); err != nil {
			t.Fatal(err)
		}
		loaded := New(fx.Folder, &fx.Catalog.Tree, fx.Log)
		loaded.Load(false)
		for _, path := range loaded.Paths() {
			if v, ok := loaded.Get(path); !ok || v.Entry == nil {
				t.Errorf("%q is listed, and has no version", path)
			}
		}
	})
}
