package index

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"resonate/merkle"
)

func wantNothingParked(t *testing.T, x *Index) {
	t.Helper()
	if _, err := os.Stat(x.path + parkedSuffix); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the file of parked bundles: got %v, want none", err)
	}
}

func TestParkedBundleIsStoredAndLogged(t *testing.T) {
	dir := t.TempDir()
	x, plain := open(t, filepath.Join(dir, "index")), open(t, filepath.Join(dir, "plain"))
	first, second := bundleOf(7, "a", "b"), bundleOf(8, "c", "d", "e")
	parked := []*Bundle{x.Park(first), x.Park(second)}
	if at, found := parked[1].Find("e"); parked[1].Files != nil || parked[1].count() != 3 || at != 2 || !found {
		t.Errorf("parked: %d files in memory, %d in all, e at %d (%v)", len(parked[1].Files), parked[1].count(), at, found)
	}
	commitAll(t, x, withBundle("d", parked[1]), withBundle("e", parked[0]))
	commitAll(t, plain, withBundle("d", second), withBundle("e", first))
	if got, want := contents(t, x), contents(t, plain); !reflect.DeepEqual(got, want) {
		t.Errorf("stored %v, want %v", got, want)
	}
	wantBlocks(t, x, "d/e", second.Blocks(2))

	logDir := t.TempDir()
	l := openLog(t, logDir)
	if err := errors.Join(l.Append(Intent{Path: "e", Bundle: parked[0]}), l.Close()); err != nil {
		t.Fatal(err)
	}
	x.DropParked()
	wantNothingParked(t, x)
	openLog(t, logDir, "e/a", "e/b")
}

func TestDamagedParkedBundleFailsTheCommit(t *testing.T) {
	x := open(t, filepath.Join(t.TempDir(), "index"))
	commitAll(t, x, put("old", merkle.File, nil))
	parked := x.Park(bundleOf(7, "a", "b"))
	if _, err := x.parking.file.WriteAt([]byte("x"), x.parking.size-1); err != nil {
		t.Fatal(err)
	}
	if err := x.Commit([]Change{{Path: "old"}, withBundle("d", parked)}, nil); err == nil || errors.Is(err, ErrDamaged) {
		t.Errorf("got %v, want an error that does not blame the index", err)
	}
	wantPaths(t, x, "old")
}

func TestBundleStaysInMemoryIfItCannotBeParked(t *testing.T) {
	x, b := open(t, filepath.Join(t.TempDir(), "index")), bundleOf(7, "a")
	x.Park(b)
	if err := x.parking.file.Close(); err != nil {
		t.Fatal(err)
	}
	if x.Park(b) != b {
		t.Error("got another bundle, although the write has failed")
	}
}

func TestParkedBundlesGoWithTheRun(t *testing.T) {
	x := open(t, filepath.Join(t.TempDir(), "index"))
	x.Park(bundleOf(7, "a"))
	if err := x.Close(); err != nil {
		t.Fatal(err)
	}
	wantNothingParked(t, x)
	if err := os.WriteFile(x.path+parkedSuffix, []byte("of a crash"), 0o600); err != nil {
		t.Fatal(err)
	}
	wantNothingParked(t, open(t, x.path))
}

func TestLooseBundleBecomesRecords(t *testing.T) {
	x, b, small := open(t, filepath.Join(t.TempDir(), "index")), NewLooseBundle(2), bundleOf(7, "a", "b")
	for i, f := range small.Files {
		list, d := blocks(3+i), small.Disk(i)
		f.Size, d.Size = list.Size(), list.Size()
		if b.Add(f, d, list[1:]) || !b.Add(f, d, list) {
			t.Fatalf("%s is taken with a part of its blocks, or not with all", f.Name)
		}
	}
	commitAll(t, x, withBundle("d", small))
	for dir, b := range map[string]*Bundle{"d": b, "e": x.Park(b)} {
		commitAll(t, x, withBundle(dir, b))
		if err := openLog(t, t.TempDir()).Append(Intent{Path: dir, Bundle: b}); err == nil {
			t.Errorf("%s: a loose bundle is logged", dir)
		}
	}
	wantStored(t, x, 6, 4)
	for _, path := range []string{"d/b", "e/b"} {
		if got, list, err := x.Read(path); err != nil || !reflect.DeepEqual(got, b.record(1)) || !reflect.DeepEqual(list, blocks(4)) {
			t.Errorf("%s: got %+v with %d blocks, %v, want %+v with 4", path, got, len(list), err, b.record(1))
		}
	}
}
