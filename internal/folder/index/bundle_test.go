package index

import (
	"errors"
	"path/filepath"
	"reflect"
	"testing"

	"resonate/merkle"
)

// bundleOf returns a bundle of files with the given names. The first is empty.
func bundleOf(stamp merkle.Stamp, names ...string) *Bundle {
	b, v := NewBundle(len(names)), &entry(merkle.File, stamp).Version
	for i, name := range names {
		size := int64(i)
		f := merkle.BundledFile{Name: name, Mode: 0o644, Size: size, MTime: -5, Content: hash(name), Version: v}
		d := Disk{Kind: merkle.File, Mode: 0o600, Inode: 1<<63 + uint64(i), Size: size, MTime: -6, Checked: 7, ReadAt: 8, CTime: -1}
		if !b.Add(f, d, merkle.BlockList{{Hash: hash("block " + name), Size: uint32(i)}}[:min(i, 1)]) {
			panic("no room for " + name)
		}
	}
	return b
}

func withBundle(dir string, b *Bundle) Change {
	c := put(dir, merkle.Dir, nil)
	c.Bundle = b
	return c
}

func TestFileLeavesItsBundleWhenItChanges(t *testing.T) {
	x, b := open(t, filepath.Join(t.TempDir(), "index")), bundleOf(7, "a", "b", "c")
	commitAll(t, x, withBundle("d", b))
	wantStored(t, x, 2, 0) // the directory and its bundle
	want := Record{
		Entry: new(b.Files[2].Entry()),
		Disk:  Disk{Kind: merkle.File, Mode: 0o600, Inode: 1<<63 + 2, Size: 2, MTime: -6, Checked: 7, ReadAt: 8, CTime: -1},
	}
	if got, list, err := x.Read("d/c"); err != nil || !reflect.DeepEqual(got, &want) || list[0] != (merkle.Block{Hash: hash("block c"), Size: 2}) {
		t.Errorf("Read = %+v, %v, %v, want %+v", got, list, err, want)
	}
	commitAll(t, x, Change{Path: "d/b", Record: &want, KeepBlocks: true})
	wantStored(t, x, 3, 0)
	wantBlocks(t, x, "d/b", b.Blocks(1))
	commitAll(t, x, Change{Path: "d/c"}, Change{Path: "d"})
	wantPaths(t, x, "d/a", "d/b")
	wantBlocks(t, x, "d/c", nil)
	commitAll(t, x, Change{Path: "d/b"})
	commitAll(t, x, Change{Path: "d/a"})
	wantStored(t, x, 0, 0)
}

func TestFurtherBundles(t *testing.T) {
	x := open(t, filepath.Join(t.TempDir(), "index"))
	second, third := bundleOf(7, "e", "f", "g"), bundleOf(7, "m", "n")
	commitAll(t, x, withBundle("d", bundleOf(7, "a", "b")), withBundle("d", third), withBundle("z", bundleOf(7, "a", "z")))
	for range 2 {
		commitAll(t, x, withBundle("d", second))
		wantStored(t, x, 6, 0) // two directories and four bundles
	}
	wantPaths(t, x, "d", "d/a", "d/b", "d/e", "d/f", "d/g", "d/m", "d/n", "z", "z/a", "z/z")
	wantBlocks(t, x, "d/g", second.Blocks(2))
	wantBlocks(t, x, "d/n", third.Blocks(1))
	wantBlocks(t, x, "d/z", nil)

	interleaved := bundleOf(8, "c", "d", "f")
	commitAll(t, x, withBundle("d", interleaved))
	wantStored(t, x, 9, 0)
	wantBlocks(t, x, "d/f", interleaved.Blocks(2))
	commitAll(t, x, Change{Path: "d/a"}, Change{Path: "d/b"}, Change{Path: "d/c"}, Change{Path: "d/d"}, Change{Path: "d/f"}, Change{Path: "d"})
	commitAll(t, x, Change{Path: "d/e"}, Change{Path: "d/m"})
	wantPaths(t, x, "d/g", "d/n", "z", "z/a", "z/z")
	wantBlocks(t, x, "d/g", second.Blocks(2))
	commitAll(t, x, Change{Path: "d/g"}, Change{Path: "d/n"})
	wantStored(t, x, 2, 0)
}

// TestBundleIsWrittenTwice repeats a commit, like a node that stops before it learns that the commit has finished.
func TestBundleIsWrittenTwice(t *testing.T) {
	x := open(t, filepath.Join(t.TempDir(), "index"))
	for range 2 {
		commitAll(t, x, withBundle("d", bundleOf(7, "a", "b", "c")))
		wantStored(t, x, 2, 0) // the directory and its bundle
	}
}

func TestBundleRefusesWhatItCannotHold(t *testing.T) {
	f := bundleOf(7, "a").Files[0]
	for _, d := range []Disk{
		{Kind: merkle.Dir}, {Kind: merkle.File, Size: 1}, {Kind: merkle.File, XattrHash: hash("x")},
		{Kind: merkle.File, Refused: "owner\x00"}, {Kind: merkle.File, Owner: "0:0"},
	} {
		if NewBundle(1).Add(f, d, nil) {
			t.Errorf("a bundle takes %+v", d)
		}
	}
}

// TestFormatRisesWithTheFirstBundle: an earlier release would take the files of a bundle for unknown.
func TestFormatRisesWithTheFirstBundle(t *testing.T) {
	path := filepath.Join(t.TempDir(), "index")
	for _, step := range []struct {
		change Change
		want   uint32
	}{
		{put("f", merkle.File, nil), 1}, {withBundle("d", bundleOf(7, "a")), 2},
		{withBundle("d", bundleOf(7, "b")), 3}, {put("g", merkle.File, nil), 3},
	} {
		x := open(t, path)
		commitAll(t, x, step.change)
		if err := x.Close(); err != nil {
			t.Fatal(err)
		}
		x = open(t, path)
		if got := x.Meta().Format; got != step.want || x.Close() != nil {
			t.Errorf("after %s: format %d, want %d", step.change.Path, got, step.want)
		}
	}
}

func TestDamagedBundles(t *testing.T) {
	key := makeKey(rootID+1, "")
	for name, damage := range map[string]func(t *table) error{
		"garbled": func(t *table) error { return spoil(t.bundles, key) },
		"lost":    func(t *table) error { return t.bundles.Delete(key) },
	} {
		x, meta := open(t, filepath.Join(t.TempDir(), "index")), fullMeta()
		if err := x.Commit([]Change{withBundle("d", bundleOf(7, "a")), withBundle("e", bundleOf(7, "a"))}, &meta); err != nil {
			t.Fatal(err)
		}
		edit(t, x, damage)
		if err := x.Load(func(string, Record) error { return nil }); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: Load: got %v, want %v", name, err, ErrDamaged)
		}
		if flaws, err := x.Repair(); err != nil || len(flaws) != 1 || len(x.Meta().Seen) > 0 {
			t.Errorf("%s: Mend = %v, %v, and has seen %v; want one flaw, and nothing seen", name, flaws, err, x.Meta().Seen)
		}
		wantPaths(t, x, "d", "e", "e/a")
	}
}

func TestBundleInTheLogStandsForItsFiles(t *testing.T) {
	dir, b := t.TempDir(), bundleOf(7, "a", "b")
	l := openLog(t, dir)
	err := l.Append(
		Intent{Path: "d", Temp: "tmp/1", Bundle: b}, Intent{Path: "d", Bundle: b},
		Intent{Path: "torn", Bundle: b, More: true},
	)
	got, readErr := ReadIntents(dir)
	if err := errors.Join(err, readErr); err != nil {
		t.Fatal(err)
	}
	want := []Intent{
		{Path: "d/a", Temp: "tmp/1/a", Entry: b.record(0).Entry, Disk: b.Disk(0)},
		{Path: "d/b", Temp: "tmp/1/b", Entry: b.record(1).Entry, Disk: b.Disk(1), Blocks: b.Blocks(1)},
		{Path: "d/a", Known: b.record(0)},
		{Path: "d/b", Known: b.record(1), Blocks: b.Blocks(1)},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestChangeOfSeveralNames(t *testing.T) {
	x := open(t, filepath.Join(t.TempDir(), "index"))
	commitAll(t, x, put("top", merkle.File, nil))
	tombstone := put("", merkle.Tombstone, nil).Record
	commitAll(t, x, Change{Path: "d", Names: []string{"a", "c"}, Record: tombstone}, withBundle("d", bundleOf(7, "a", "b", "c")))
	for path, want := range map[string]merkle.Kind{"d": merkle.Dir, "d/a": merkle.Tombstone, "d/b": merkle.File, "d/c": merkle.Tombstone} {
		if got, _, err := x.Read(path); err != nil || got.Entry.Kind != want {
			t.Errorf("%s: got %+v, %v, want a %s", path, got, err, want)
		}
	}
	commitAll(t, x, Change{Path: "d", Names: []string{"a", "c"}}, Change{Names: []string{"top"}})
	wantPaths(t, x, "d", "d/b")
}
