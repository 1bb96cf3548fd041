package recent

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"resonate/internal/test/fixture"
)

func TestOnlyEditsInPlaceAreFound(t *testing.T) {
	f := fixture.New(t)
	var edited []string
	c := &Checker{Folder: f.Folder, Catalog: f.Catalog, Loop: f.Loop, Edited: func(path string) { edited = append(edited, path) }}
	for _, name := range []string{"edited", "watched", "unchanged", "renamed", "replaced"} {
		f.Sync(name, "old")
	}
	for _, name := range []string{"edited", "watched", "renamed"} {
		if err := os.WriteFile(f.Path(name), []byte("longer"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Rename(f.Path("renamed"), f.Path("replaced")); err != nil {
		t.Fatal(err)
	}
	c.check(t.Context(), func(path string) bool { return path != "watched" })
	if f.Do(func() {}); !slices.Equal(edited, []string{"edited"}) {
		t.Errorf("got %q, want only the polled file that was edited", edited)
	}
}

func TestNewestComeFirst(t *testing.T) {
	const files = 2 * listStep
	f := fixture.New(t)
	e := *f.Sync("future", "")
	f.Do(func() {
		rec := *f.Catalog.Record("future")
		put := func(path string, mtime int64) {
			e, d := e, rec.Disk()
			e.MTime, d.MTime = mtime, mtime
			rec.SetDisk(d)
			f.Catalog.PutEntry(path, &e)
			f.Catalog.SetRecord(path, new(rec))
		}
		for i := range int64(files) {
			put(fmt.Sprint(i+1), i+1)
		}
		put("future", time.Now().AddDate(1, 0, 0).UnixNano())
	})
	got := (&Checker{Catalog: f.Catalog}).newest(t.Context(), func(string) bool { return true })
	if len(got) != most || got[0].mtime != files || got[most-1].mtime != files-most+1 {
		t.Errorf("got %d files, from %v to %v; want the newest %d", len(got), got[0], got[len(got)-1], most)
	}
}
