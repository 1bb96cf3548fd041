package recovery

import (
	"errors"
	"os"
	"slices"
	"testing"

	"resonate/internal/control"
	"resonate/internal/engine/disk/tempfiles"
	"resonate/internal/engine/state/auditlog"
	"resonate/internal/engine/state/intent"
	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/test/fixture"
	"resonate/merkle"
)

// A fakeHost changes the catalog, and nothing else.
type fakeHost struct {
	Host
	Records
	f *fixture.Fixture
}

func (fakeHost) ResumeBatch([]index.Intent) map[string]bool { return nil }
func (h fakeHost) PutEntry(path string, e *merkle.Entry)    { h.f.Catalog.PutEntry(path, e) }

func (h fakeHost) SetDisk(path string, d index.Disk, _ merkle.BlockList) {
	h.f.Catalog.EnsureRecord(path).SetDisk(d)
}

type tempsHost struct{ tempfiles.Host }

func (tempsHost) Unprotect(string) {}

// restart runs a recovery, checks that no temporary file is left, and returns the contents in the history.
func restart(t *testing.T, f *fixture.Fixture, intents ...index.Intent) (kept []string) {
	t.Helper()
	j := auditlog.New(f.Folder, f.Catalog, f.Loop, f.Problems, nil, f.Log)
	defer j.Close()
	j.Open("test")
	err := Run(Config{
		Folder: f.Folder, History: f.History, Catalog: f.Catalog, Journal: j, Temps: tempfiles.New(f.Folder, f.History, f.Loop, tempsHost{}),
		Parts: transfer.NewParts(f.Folder.Root, nil), Host: fakeHost{f: f}, Records: fakeHost{f: f}, Log: f.Log,
	}, intents)
	if err == nil {
		err = f.History.Kept("", func(k control.HistoryVersion) error { kept = append(kept, f.Read(k.File)); return nil })
	}
	if err != nil {
		t.Fatal(err)
	}
	if left, err := f.Folder.Root.ReadDir(folder.TmpDir); err != nil || len(left) > 0 {
		t.Errorf("temporary files: %v, %v; want none", left, err)
	}
	return kept
}

func TestKillAroundASwapLosesNoSyncedContent(t *testing.T) {
	for _, row := range []struct {
		name, suffix string // of the temporary file
		swapped      bool
		want         string
		kept         []string
	}{
		{"before the swap", "", false, "old", nil},
		{"after the swap", "", true, "newer", []string{"old"}},
		{"after the swap of an upload that nobody knows of", intent.UploadSuffix, true, "old", []string{"newer"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			f := fixture.New(t)
			f.Folder.Marker.Folder.Shared = true
			old, temp := f.Sync("f", "old"), f.Folder.TempName()+row.suffix
			f.Write(temp, "newer")
			intent := index.Intent{Path: "f", Entry: fixture.File("newer", f.Folder.Marker.Node, 2), Old: old.Content, Temp: temp, Disk: f.Folder.DiskAt(temp)}
			if row.swapped {
				if err := f.Folder.Root.Exchange("apply.swap", temp, "f"); err != nil {
					t.Fatal(err)
				}
			}
			if kept := restart(t, f, intent); f.Read("f") != row.want || !slices.Equal(kept, row.kept) {
				t.Errorf("the file has %q, and the history %q; want %q and %q", f.Read("f"), kept, row.want, row.kept)
			}
			if got := f.Catalog.Tree.Get("f").Size; got != int64(len(row.want)) {
				t.Errorf("the synced version has %d bytes, want those of %q", got, row.want)
			}
		})
	}
}

func TestOnlyCopyAmongTemporaryFilesIsKept(t *testing.T) {
	f := fixture.New(t)
	f.Sync("f", "also in the folder")
	f.Sync("deleted", "the only copy")
	if err := os.Remove(f.Path("deleted")); err != nil {
		t.Fatal(err)
	}
	f.Write(f.Folder.TempName(), "also in the folder")
	f.Write(f.Folder.TempName(), "the only copy")
	f.Write(f.Folder.TempName()+folder.Partial, "half a download")
	if kept := restart(t, f); !slices.Equal(kept, []string{"the only copy"}) {
		t.Errorf("the history has %q, want the only copy", kept)
	}
}

func TestDisplacedFileThatIsBackGetsItsOwnVersion(t *testing.T) {
	f := fixture.New(t)
	old, temp := f.Sync("f", "old"), f.Folder.TempName()
	history := tempfiles.New(f.Folder, f.History, f.Loop, tempsHost{})
	f.Write(temp, "earlier")
	if err := errors.Join(history.Archive(temp, "f"), os.Link(f.Path("f"), f.Path(temp)), history.Archive(temp, "f")); err != nil {
		t.Fatal(err)
	}
	f.Catalog.PutEntry("f", fixture.File("newer", f.Folder.Marker.Node, 2))
	c := Config{Unclean: true, Folder: f.Folder, History: f.History, Catalog: f.Catalog, Records: fakeHost{f: f}, Log: f.Log}
	r := &run{Config: c, root: f.Folder.Root, tree: &f.Catalog.Tree}
	r.recoverUndone([]index.Intent{{Path: "f", Entry: old, Temp: temp, Disk: f.Folder.DiskAt("f")}})
	if got := f.Catalog.Tree.Get("f"); !merkle.SameEntry(got, old) {
		t.Errorf("the synced version is %+v, want the old one", got)
	}
	if kept := restart(t, f); f.Read("f") != "old" || !slices.Equal(kept, []string{"earlier"}) {
		t.Errorf("the file has %q, and the history %q; want the old text, and only the earlier one", f.Read("f"), kept)
	}
}
