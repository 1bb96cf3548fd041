package merkle

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"resonate/pkg/encoding/wire"
)

// tombstoneWith returns a tombstone with a further field.
func tombstoneWith(t *testing.T, v Version, field []byte) *Entry {
	t.Helper()
	plain := Entry{Kind: Tombstone, Version: v}
	e, err := DecodeEntry(wire.AppendBytes(plain.Append(nil), 3, field))
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func TestPagedTombstones(t *testing.T) {
	var tree Tree
	a, b, random := NodeID{1}, NodeID{2}, rand.NewChaCha8([32]byte{})
	want, encodings := make(map[string]*Entry), make(map[string]Encoding)
	for i := range Stamp(600) {
		v := Version{Vector: Vector{{a, i + 1}}, Author: a, Stamp: i + 1}
		if i%3 == 0 {
			v.Vector = v.Vector.With(b, 5)
		}
		field := make([]byte, 1+i*i%(maxPaged+500))
		random.Read(field[:len(field)/2])
		path := fmt.Sprint("d/", i+1)
		want[path] = tombstoneWith(t, v, field)
		tree.Put(path, want[path])
		c, ok := tree.Encoding(path)
		if fits := len(want[path].raw) <= maxPaged; ok != fits {
			t.Fatalf("an entry of %d bytes is in a page: %v", len(want[path].raw), ok)
		} else if ok {
			encodings[path] = c
		}
	}
	for path, e := range want {
		if got := tree.Get(path); !reflect.DeepEqual(got, e) || tree.at(path).hash() != e.Hash() {
			t.Fatalf("%s: got %+v, want %+v and its hash", path, got, e)
		}
	}
	seen := Vector{{a, 598}}
	if count, oldest := tree.UnseenTombstones(seen); count != 202 || oldest != 1 {
		t.Errorf("%d are unseen since the stamp %d, want 202 since 1", count, oldest)
	}
	seen = seen.With(b, 5)
	if got := slices.Sorted(tree.UnseenIn("d", seen)); !slices.Equal(got, []string{"599", "600"}) {
		t.Errorf("unseen: %q, want the last two", got)
	}
	if got := len(dropTombstones(&tree, seen)); got != 598 {
		t.Errorf("%d are dropped, want 598", got)
	}
	for path, c := range encodings {
		if !SameEntry(c.Entry(), want[path]) {
			t.Fatalf("the encoding of %s has changed with the tree", path)
		}
	}
}

func FuzzPages(f *testing.F) {
	f.Add([]byte("new/mail-1,new/mail-2,,cur/mail-1 new/mail-2,abc"))
	f.Add(bytes.Repeat([]byte{0}, 3*maxPaged))
	f.Fuzz(func(t *testing.T, data []byte) {
		var w pageWriter
		var want [][]byte
		var got []Encoding
		for part := range bytes.SplitSeq(data, []byte(",")) {
			part = part[:min(len(part), maxPaged)]
			want, got = append(want, part), append(got, w.add(part))
		}
		for i, c := range got {
			if b := c.Append(nil); !bytes.Equal(b, want[i]) {
				t.Errorf("string %d is %q, want %q", i, b, want[i])
			}
		}
	})
}

func TestTombstonesWithGapsArePaged(t *testing.T) {
	var tree Tree
	a := NodeID{1}
	v := Version{Vector: Vector{{a, 9}}, Author: a, Stamp: 9, Uncertainty: &Uncertainty{Gaps: []Gap{{Node: a, After: 3, Last: 8}}}}
	e := &Entry{Kind: Tombstone, Version: v}
	tree.Put("x", e)
	tree.Put("y", e)
	x, paged := tree.Encoding("x")
	if y, _ := tree.Encoding("y"); !paged || x != y || !reflect.DeepEqual(tree.Get("y"), e) {
		t.Errorf("paged: %v, shared: %v, entry %+v; want both, and %+v", paged, x == y, tree.Get("y"), e)
	}
}
