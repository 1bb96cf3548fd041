package merkle

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"resonate/internal/test/level"
)

// TestShortCutsKeepHashes changes a tree in runs of neighbours, and sums and compacts it in between. Its root must be
// that of a tree which got only the last entries.
func TestShortCutsKeepHashes(t *testing.T) {
	level.E2E(t)
	if testing.Short() {
		t.Skip("computes for seconds in one goroutine")
	}
	random := rand.New(rand.NewPCG(1, 2))
	dirs := []string{"", "a", "a/b", "a/b/c", "d"}
	var tree Tree
	want := make(map[string]*Entry)
	for round := range 300 {
		dir := dirs[random.IntN(len(dirs))]
		for range random.IntN(30) {
			path := Join(dir, fmt.Sprint(random.IntN(40+60*len(dir))))
			tree.Get(path)
			switch e := fileEntry(1, Stamp(1+round)); random.IntN(12) {
			case 0:
				tree.Remove(path)
				delete(want, path)
			case 1:
				tree.Root()
			case 2:
				tree.Below(dir)
			case 3:
				tree.Compact()
			default:
				tree.Put(path, e)
				want[path] = e
			}
			if got := tree.Get(path); !SameEntry(got, want[path]) {
				t.Fatalf("round %d: Get(%q) = %+v, want %+v", round, path, got, want[path])
			}
		}
		var fresh Tree
		for path, e := range want {
			fresh.Put(path, e)
		}
		if got := tree.Root(); got != fresh.Root() || !maps.EqualFunc(maps.Collect(tree.All("")), want, SameEntry) {
			t.Fatalf("round %d: root = %+v, want %+v, and the entries that were put", round, got, fresh.Root())
		}
	}
}

func TestStrings(t *testing.T) {
	var k stringChunks
	var got, want []string
	for _, n := range []int{0, 1, stringsChunk - 2, 2, 3 * stringsChunk, 5, 0} {
		s := strings.Repeat(fmt.Sprint(len(want)), n)
		got, want = append(got, k.keep(s)), append(want, s)
	}
	for i := range want {
		if got[i] != want[i] {
			t.Errorf("string %d = %.20q of %d bytes, want %.20q of %d", i, got[i], len(got[i]), want[i], len(want[i]))
		}
	}
}

// TestEntryDecoder holds that a tree keeps what a decoder has read, although the decoder overwrites it.
func TestEntryDecoder(t *testing.T) {
	encoded := [][]byte{newerEntry()}
	for _, s := range samples() {
		encoded = append(encoded, s.entry.Append(nil), s.entry.Append(nil))
	}
	var d EntryDecoder
	var tree Tree
	for i, b := range encoded {
		e, err := d.Decode(b)
		if err != nil {
			t.Fatal(err)
		}
		tree.Put(fmt.Sprint(i), e)
	}
	for i, b := range encoded {
		got := tree.Get(fmt.Sprint(i))
		if want, _ := DecodeEntry(b); !reflect.DeepEqual(got, want) {
			t.Errorf("entry %d = %+v, want %+v", i, got, want)
		}
	}
}
