package index

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"resonate/merkle"
)

func replace[T any](t *testing.T, variable *T, value T) {
	old := *variable
	*variable = value
	t.Cleanup(func() { *variable = old })
}

// inBothOrders runs a test with the old file closed after the rename, where that is possible, and before it.
func inBothOrders(t *testing.T, test func(t *testing.T)) {
	for _, is := range slices.Compact([]bool{replacesOpenFile, false}) {
		t.Run(fmt.Sprint("replaces an open file: ", is), func(t *testing.T) {
			replace(t, &replacesOpenFile, is)
			test(t)
		})
	}
}

func fileSize(t *testing.T, path string) int64 {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return info.Size()
}

// mostlyFree returns an index that has had a huge block list, and has only d/kept left.
func mostlyFree(t *testing.T) *Index {
	t.Helper()
	x := open(t, filepath.Join(t.TempDir(), "index.db"))
	commitAll(t, x, withBundle("d", bundleOf(1, "kept")), put("large", merkle.File, slices.Repeat(blocks(2), 25000)))
	commitAll(t, x, Change{Path: "large"})
	return x
}

// contents returns all records, and fails the test if the index has a flaw.
func contents(t *testing.T, x *Index) map[string]Record {
	t.Helper()
	all := make(map[string]Record)
	flaws, err := x.Verify(func(path string, r Record, _ merkle.BlockList) error {
		all[path] = r
		return nil
	})
	if err != nil || len(flaws) > 0 {
		t.Fatalf("flaws %v, error %v", flaws, err)
	}
	return all
}

// afterCrash opens the index as a crash at this moment would leave it, and returns its records.
func afterCrash(t *testing.T, x *Index) map[string]Record {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "state")
	if err := os.CopyFS(dir, os.DirFS(filepath.Dir(x.path))); err != nil {
		t.Fatal(err)
	}
	y := open(t, filepath.Join(dir, "index.db"))
	wantNoCopy(t, y)
	return contents(t, y)
}

func wantNoCopy(t *testing.T, x *Index) {
	t.Helper()
	if _, err := os.Stat(x.path + copySuffix); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the copy is left: %v", err)
	}
}

func TestShrink(t *testing.T) {
	inBothOrders(t, func(t *testing.T) {
		x := mostlyFree(t)
		want, rename := contents(t, x), renameCopy
		replace(t, &renameCopy, func(from, to string) error {
			if got := afterCrash(t, x); !reflect.DeepEqual(got, want) {
				t.Errorf("a crash before the rename leaves %v, want %v", got, want)
			}
			return rename(from, to)
		})
		var done atomic.Bool
		var readers sync.WaitGroup
		readers.Go(func() {
			for !done.Load() {
				if r, _, err := x.Read("d/kept"); r == nil {
					t.Errorf("a read meanwhile finds nothing: %v", err)
					return
				}
			}
		})
		err := x.Shrink()
		done.Store(true)
		if readers.Wait(); err != nil || fileSize(t, x.path) > leastFree/2 {
			t.Errorf("error %v, %d bytes; want a small file", err, fileSize(t, x.path))
		}
		if _, err := Open(x.path); !errors.Is(err, ErrInUse) {
			t.Errorf("a second Open returns %v, want ErrInUse", err)
		}
		commitAll(t, x, put("later", merkle.File, nil))
		if got := afterCrash(t, x); len(got) != len(want)+1 {
			t.Errorf("after a further commit the file has %v", got)
		}
		before := x.db
		if err := x.Shrink(); err != nil || x.db != before {
			t.Errorf("a full index is rewritten, or an error: %v", err)
		}
	})
}

// TestReadAfterShrink holds that what was cached of the old file is not used when the new one reaches its transaction.
func TestReadAfterShrink(t *testing.T) {
	x := mostlyFree(t)
	for range 5 {
		commitAll(t, x, put("other", merkle.File, nil))
	}
	if r, _, err := x.Read("d/kept"); r == nil || x.Shrink() != nil {
		t.Fatal("cannot read and shrink", err)
	}
	stale := x.lastBundle.Load()
	commitAll(t, x, Change{Path: "d/kept"})
	commitAll(t, x, withBundle("d", bundleOf(2, "new")))
	for range 10 {
		x.lastBundle.Store(stale)
		if r, _, err := x.Read("d/new"); r == nil {
			t.Fatalf("a new file is not found: %v", err)
		}
		commitAll(t, x, put("other", merkle.File, nil))
	}
}

func TestShrinkFails(t *testing.T) {
	failure := errors.New("the disk fails")
	inBothOrders(t, func(t *testing.T) {
		x := mostlyFree(t)
		replace(t, &renameCopy, func(string, string) error { return failure })
		if first, second := x.Shrink(), x.Shrink(); !errors.Is(first, failure) || second != nil {
			t.Errorf("the errors are %v and %v, want the failure, and no second attempt", first, second)
		}
		wantNoCopy(t, x)
		commitAll(t, x, put("later", merkle.File, nil))
		if got := afterCrash(t, x); got["later"].Entry == nil || got["d/kept"].Entry == nil {
			t.Errorf("after a further commit the file has %v", got)
		}
	})
	t.Run("the rename is not durable", func(t *testing.T) {
		x, result := mostlyFree(t), failure
		replace(t, &syncDir, func(string) error { return result })
		changes := []Change{put("later", merkle.File, nil)}
		if shrink, commit := x.Shrink(), x.Commit(changes, nil); !errors.Is(shrink, failure) || !errors.Is(commit, failure) {
			t.Errorf("Shrink returns %v, and Commit %v; want the failure from both", shrink, commit)
		}
		result = nil
		commitAll(t, x, changes...)
	})
}

// TestReplacedFileIsNoticed covers a process that gets the lock of the old file, for which it has waited.
func TestReplacedFileIsNoticed(t *testing.T) {
	if !replacesOpenFile {
		t.Skip("an open file cannot be replaced here")
	}
	x := mostlyFree(t)
	file, err := os.Open(x.path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	waiting := boltFile{file: file}
	if before, err := waiting.hasName(x.path), x.Shrink(); !before || err != nil || waiting.hasName(x.path) {
		t.Errorf("it has the name before: %v, and after: %v; error %v", before, waiting.hasName(x.path), err)
	}
}

// hugeMove returns the changes that fill a directory, and those that move it.
func hugeMove() (fill, move []Change) {
	var names []string
	for i := range 100 {
		names = append(names, fmt.Sprintf("%03d", i))
	}
	for i := range hugeCommit/len(names) + 1 {
		from, to := fmt.Sprint("old/", i), fmt.Sprint("new/", i)
		fill = append(fill, withBundle(from, bundleOf(1, names...)))
		move = append(move, put(to+"/007", merkle.File, blocks(2)), withBundle(to, bundleOf(2, names...)), Change{Path: from})
		for _, name := range names {
			move = append(move, put(from+"/"+name, merkle.Tombstone, nil))
		}
		move = append(move, Change{Path: from + "/000"})
	}
	return fill, move
}

func TestHugeCommit(t *testing.T) {
	fill, move := hugeMove()
	plain := open(t, filepath.Join(t.TempDir(), "index.db"))
	plain.copyFailed = true
	commitAll(t, plain, fill...)
	before := contents(t, plain)
	commitAll(t, plain, move...)
	after := contents(t, plain)

	for _, outcome := range []string{"done", "no rename", "an invalid change"} {
		t.Run(outcome, func(t *testing.T) {
			x, rename, copies := open(t, filepath.Join(t.TempDir(), "index.db")), renameCopy, 0
			commitAll(t, x, fill...)
			replace(t, &renameCopy, func(from, to string) error {
				if copies++; outcome == "no rename" {
					return fs.ErrPermission
				}
				if !reflect.DeepEqual(afterCrash(t, x), before) {
					t.Error("a crash before the rename leaves a part of the commit")
				}
				return rename(from, to)
			})
			changes, want, valid := move, after, outcome != "an invalid change"
			if !valid {
				changes, want = append(slices.Clone(move), put("z//z", merkle.File, nil)), before
			}
			if err := x.Commit(changes, &Meta{Reserved: 9}); (err == nil) != valid || (copies == 1) != valid {
				t.Errorf("error %v after %d copies", err, copies)
			}
			wantNoCopy(t, x)
			if !reflect.DeepEqual(afterCrash(t, x), want) || (x.Meta().Reserved == 9) != valid {
				t.Errorf("the index differs from that after one transaction; its meta is %+v", x.Meta())
			}
		})
	}
}
