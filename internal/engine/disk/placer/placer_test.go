package placer

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"resonate/internal/engine/disk/fsclock"
	"resonate/internal/engine/disk/metadata"
	"resonate/internal/engine/disk/tempfiles"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder/index"
	"resonate/internal/test/fixture"
	"resonate/merkle"
)

type tempsHost struct{}

func (tempsHost) Unprotect(string) {}
func (tempsHost) Failed(error)     {}

func newPlacer(t *testing.T) (*Placer, *fixture.Fixture) {
	f := fixture.New(t)
	f.Catalog.Stamps.Clock = time.Now
	log, _, err := index.OpenIntents(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { log.Close() })
	return New(Config{
		Folder: f.Folder, History: f.History, Catalog: f.Catalog, Intents: log, Temps: tempfiles.New(f.Folder, f.History, f.Loop, tempsHost{}), Tick: new(fsclock.Tick), Log: f.Log,
		Metadata: &metadata.Rules{Folder: f.Folder, Catalog: f.Catalog},
	}), f
}

func TestCommitChecksWhatItDisplaces(t *testing.T) {
	for _, e := range []*merkle.Entry{fixture.File("newer", merkle.NodeID{1}, 2), nil} {
		for _, edited := range []bool{false, true} {
			pl, f := newPlacer(t)
			old, temp := f.Sync("f", "old"), f.Folder.TempName()
			f.Write(temp, "newer")
			content := Written(temp, f.Folder.DiskAt(temp), nil)
			put := Put{Path: "f", Entry: e, Content: &content, Expect: f.Folder.DiskAt("f"), Away: f.Folder.TempName()}
			if e == nil {
				put.Entry = &merkle.Entry{Kind: merkle.Tombstone, Version: old.Version}
			}
			p, err := pl.Prepare(put)
			if err != nil || !p.NeedsFlush() || f.Read("f") != "old" {
				t.Fatalf("prepared: %v, and the file has %q", err, f.Read("f"))
			}
			if edited {
				f.Write("f", "a user's")
			}
			switch res, err := p.Commit(); {
			case edited && (!errors.Is(err, catalog.ErrChanged) || !res.Rescan || f.Read("f") != "a user's" || !content.Ready()):
				t.Errorf("action %d after an edit: %v, and the file has %q", p.Does, err, f.Read("f"))
			case !edited && (err != nil || f.Read(res.Displaced.Temp) != "old" || f.Read("f") == "old"):
				t.Errorf("action %d: %v, %+v", p.Does, err, res)
			}
		}
	}
}

func TestWriteThatCannotReturnStaysInTheFolder(t *testing.T) {
	for name, row := range map[string]struct {
		meanwhile func(*fixture.Fixture)
		want      string
	}{
		"the path is free":      {func(*fixture.Fixture) {}, "d/f"},
		"the path is taken":     {func(f *fixture.Fixture) { f.Write("d/f", "another") }, "d/f.conflict-*"},
		"the directory is gone": {func(f *fixture.Fixture) { os.Remove(f.Path("d")) }, "f.conflict-*"},
		"the disk fails for a while": {func(f *fixture.Fixture) {
			f.FailAt("apply.back", syscall.EIO)
			f.FailAt("apply.beside", syscall.EIO)
		}, "d/f.conflict-*"},
	} {
		t.Run(name, func(t *testing.T) {
			pl, f := newPlacer(t)
			if err := os.Mkdir(f.Path("d"), 0o755); err != nil {
				t.Fatal(err)
			}
			f.Write("d/f", "a user's")
			var err error
			f.Do(func() {
				_, err = pl.MoveAway(removeLabels, "d/f", f.Folder.TempName(), func() error {
					row.meanwhile(f)
					return catalog.ErrChanged
				})
				f.FailAt("apply.beside", nil)
				pl.Temps.RetryDue(time.Now().Add(time.Minute))
			})
			found, _ := filepath.Glob(f.Path(row.want))
			if err == nil || len(found) != 1 {
				t.Fatalf("got %v and the files %q, want an error and %s", err, found, row.want)
			}
			if got, _ := os.ReadFile(found[0]); string(got) != "a user's" {
				t.Errorf("%s has %q", found[0], got)
			}
		})
	}
}
