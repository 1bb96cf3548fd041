package catalog

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

func TestSyncFolderNoticesAMovedFile(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	root, err := safefs.Open(dir)
	must(err)
	defer root.Close()
	x, err := index.Open(filepath.Join(t.TempDir(), "index.db"))
	must(err)
	defer x.Close()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	cat := New(Options{Root: root, Loop: loop.New(ctx)})
	cat.index = x

	must(os.WriteFile(dir+"/a", []byte("saved"), 0o644))
	info, err := root.Lstat("a")
	must(err)
	group := []index.Change{{Path: "a", Record: &index.Record{Disk: folder.DiskOf(info)}}, {Path: "deleted"}}
	want := func(when string, want error) {
		t.Helper()
		if err := cat.SyncFolder(group); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", when, err, want)
		}
	}
	want("in place", nil)
	must(os.Rename(dir+"/a", dir+"/b"))
	want("moved", ErrChanged)
	must(os.WriteFile(dir+"/a", []byte("other"), 0o644))
	want("replaced", ErrChanged)
	want("the third time", nil)
	want("the first time again", ErrChanged)

	cat.postponed = 0
	must(x.Commit(group, nil))
	want("synced by an earlier group", nil)

	seen := index.Record{Disk: index.Disk{Kind: merkle.Dir, Mode: 0o755, Inode: 7}}
	must(x.Commit([]index.Change{{Path: "same", Record: &seen}, {Path: "chmod", Record: &seen}}, nil))
	seen.Disk.ReadAt, seen.Disk.CTime = 2, 1
	private := seen
	private.Disk.Mode = 0o700
	dirs := []index.Change{{Path: "same", Record: &seen}, {Path: "chmod", Record: &private}, {Path: "new", Record: &seen}}
	if got := slices.Collect(cat.changedPaths(dirs)); !slices.Equal(got, []string{"chmod", "new"}) {
		t.Errorf("got %q synced, want only the directories that have changed", got)
	}

	group[0].Record.Disk.MTime++
	stop()
	want("in the last group", nil)
}
