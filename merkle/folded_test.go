package merkle

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

// foldedNames counts the names in the folded lists of the directory at path.
func foldedNames(t *Tree, path string) int {
	var count func(b *bucket) int
	count = func(b *bucket) (n int) {
		if b.folded != nil {
			return len(b.folded.names)
		}
		for i := 0; b.split != nil && i < len(b.split); i++ {
			n += count(&b.split[i])
		}
		return n
	}
	if n := t.at(path); n != nil {
		return count(n.children())
	}
	return 0
}

// viewsOf returns what the methods of a tree show of a directory.
func viewsOf(t *Tree, dir string) map[string]any {
	count, oldest := t.UnseenTombstones(nil)
	return map[string]any{
		"Root": t.Root(), "Below": t.Below(dir), "Level": t.Level(BucketID{Dir: dir}), "Level of a branch": t.Level(BucketID{dir, "\x03"}),
		"Names": slices.Sorted(t.Names(dir)), "All": maps.Collect(t.All("")), "UnseenTombstones": [2]any{count, oldest},
		"List": maps.Collect(t.List(Listing{Path: dir, After: dir + "/3", Deleted: true})),
	}
}

func TestFoldingShowsNoDifference(t *testing.T) {
	t.Parallel()
	folded := 0
	for seed := range uint64(30) {
		r, plain, folding := rand.New(rand.NewPCG(seed, 0)), new(Tree), new(Tree)
		both := func(change func(*Tree)) { change(plain); change(folding) }
		for range 80 {
			dir, names := fmt.Sprint("d", r.IntN(3)), []int{3, bucketSize, 3 * bucketSize}[seed%3]
			path := fmt.Sprint(dir, "/", r.IntN(names+2))
			below := path + "/below"
			both(func(t *Tree) { t.Get(below) }) // fills the lookup caches
			switch e, stamp := randomEntry(r), Stamp(1+r.IntN(2)); r.IntN(9) {
			case 0, 1, 2:
				for i := range names {
					both(func(t *Tree) { t.Put(fmt.Sprint(dir, "/", i), tombstone(stamp)) })
				}
				folding.FoldTombstones(dir)
				folded += foldedNames(folding, dir)
			case 3:
				both(func(t *Tree) { t.Put(path, e) })
			case 4:
				both(func(t *Tree) { t.Put(below, e) })
			case 5, 6:
				both(func(t *Tree) { t.Remove(below); t.Remove(path) })
			case 7:
				both(func(t *Tree) { t.DropCovered(tombstone(stamp).Version.Vector) })
			default:
				folding.Compact()
			}
			for _, p := range []string{"d0/1", path, below} {
				if got, want := folding.Get(p), plain.Get(p); !SameEntry(got, want) {
					t.Fatalf("seed %d: %s is %v, want %v", seed, p, got, want)
				}
			}
			want := viewsOf(plain, dir)
			for method, got := range viewsOf(folding, dir) {
				if !reflect.DeepEqual(got, want[method]) {
					t.Fatalf("seed %d: %s differs after a change at %s", seed, method, path)
				}
			}
		}
	}
	if folded == 0 {
		t.Error("nothing was folded")
	}
}

func TestNewNamesGetTheNodesOfFoldedOnes(t *testing.T) {
	t.Parallel()
	const names = 5 * bucketSize
	tree, old := new(Tree), make(map[*node]bool)
	tree.Put("new", dirEntry(1))
	for i := range names {
		path := fmt.Sprint("old/", i)
		tree.Put(path, tombstone(2))
		old[tree.at(path)] = true
	}
	if tree.FoldTombstones("old"); foldedNames(tree, "old") != names {
		t.Errorf("%d of %d names are folded", foldedNames(tree, "old"), names)
	}
	for i := range names {
		path := fmt.Sprint("new/", i)
		if tree.Put(path, fileEntry(1, 2)); !old[tree.at(path)] {
			t.Fatalf("%s has got a new node", path)
		}
	}
}
