package index

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"go.etcd.io/bbolt"

	"resonate/merkle"
)

// withDirs returns an index whose directories have IDs in the given order.
func withDirs(tb testing.TB, dirs ...string) *Index {
	x := open(tb, filepath.Join(tb.TempDir(), "index"))
	for _, dir := range dirs {
		commitAll(tb, x, put(dir+"/first", merkle.File, blocks(1)))
	}
	return x
}

func TestChangesAreAppliedInKeyOrder(t *testing.T) {
	var got []string
	err := withDirs(t, "z", "b").db.Update(func(tx *bbolt.Tx) error {
		table, err := begin(tx)
		if err != nil {
			return err
		}
		sorted, err := table.inKeyOrder([]Change{{Path: "a/1"}, {Path: "b/1"}, {Path: "z/2"}, {Path: "z/1"}, {Path: "top"}})
		for _, c := range sorted {
			got = append(got, c.Path)
		}
		return err
	})
	if want := []string{"top", "z/1", "z/2", "b/1", "a/1"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

// BenchmarkTwoGrowingDirectories fills two directories whose keys share a page, as moved files and their notes do.
func BenchmarkTwoGrowingDirectories(b *testing.B) {
	var changes []Change
	for i := range 40_000 {
		changes = append(changes, put(fmt.Sprintf("%c/%d", "az"[i%2], i), merkle.File, blocks(1)))
	}
	for b.Loop() {
		commitAll(b, withDirs(b, "z", "a"), changes...)
	}
}
