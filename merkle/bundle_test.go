package merkle

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func versionAt(stamp Stamp) *Version {
	return &Version{Vector: Vector{{NodeID{1}, stamp}}, Author: NodeID{1}, Stamp: stamp}
}

func sampleBundle() Bundle {
	v := versionAt(7)
	return Bundle{
		{Name: "a", Mode: 0o644, Size: MinBlock, MTime: -1, Content: Hash{1}, Version: v},
		{Name: "b\xff", Mode: 0o7777, MTime: 1.7e18, Content: Hash{2}, Version: v},
		{Name: "c", Size: 1, Content: Hash{3}, Version: versionAt(8)},
	}
}

func TestBundleRoundTrip(t *testing.T) {
	want := sampleBundle()
	got, err := decodeBundle(want.appendTo(nil))
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("got %v, %v, want %v", got, err, want)
	}
	if got[0].Version != got[1].Version {
		t.Error("neighbours do not share their version")
	}
	if paths := got.Paths("d/e"); !slices.Equal(paths, []string{"d/e/a", "d/e/b\xff", "d/e/c"}) {
		t.Errorf("paths: got %q", paths)
	}
}

func TestMalformedBundles(t *testing.T) {
	edited := func(edit func(f *BundledFile)) []byte {
		b := sampleBundle()
		edit(&b[2])
		return b.appendTo(nil)
	}
	var many Bundle
	for i := range MaxBundle + 1 {
		many = append(many, BundledFile{Name: fmt.Sprintf("%04d", i), Content: Hash{1}, Version: versionAt(1)})
	}
	one := sampleBundle()[:1].appendTo(nil)
	for name, encoded := range map[string][]byte{
		"name twice":      edited(func(f *BundledFile) { f.Name = "b\xff" }),
		"out of order":    edited(func(f *BundledFile) { f.Name = "b" }),
		"no name":         edited(func(f *BundledFile) { f.Name = "" }),
		"slash":           edited(func(f *BundledFile) { f.Name = "c/d" }),
		"NUL":             edited(func(f *BundledFile) { f.Name = "c\x00" }),
		"long name":       edited(func(f *BundledFile) { f.Name = strings.Repeat("c", 256) }),
		"mode":            edited(func(f *BundledFile) { f.Mode = 0o10000 }),
		"two blocks":      edited(func(f *BundledFile) { f.Size = MinBlock + 1 }),
		"no content":      edited(func(f *BundledFile) { f.Content = Hash{} }),
		"unsound version": edited(func(f *BundledFile) { f.Version = &Version{} }),
		"no version":      one[2+one[1]:],
		"cut short":       one[:len(one)-1],
		"too many":        many.appendTo(nil),
	} {
		if _, err := decodeBundle(encoded); !errors.Is(err, ErrFormat) {
			t.Errorf("%s: got %v, want %v", name, err, ErrFormat)
		}
	}
}

// TestBundleOfATree has a directory that is a list, and one that is a trie.
func TestBundleOfATree(t *testing.T) {
	for _, files := range []int{3, 3 * bucketSize} {
		var tree Tree
		var want Bundle
		for i := range files {
			want = append(want, BundledFile{Name: fmt.Sprintf("f%03d", i), Mode: 0o600, Size: int64(i), MTime: 5, Content: Hash{1}, Version: versionAt(3)})
			tree.Put("d/"+want[i].Name, new(want[i].Entry()))
		}
		for name, a := range map[string]Attributes{
			"long": {Kind: File, Size: MinBlock + 1}, "owned": {Kind: File, Owner: "0:0"}, "linked": {Kind: File, Link: Hash{1}},
			"dir": {Kind: Dir}, "gone": {Kind: Tombstone}, "below/f": {Kind: File},
		} {
			tree.Put("d/"+name, &Entry{Attributes: a, Version: *versionAt(3)})
		}
		if got := tree.Bundle("d"); !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

func FuzzDecodeBundle(f *testing.F) {
	f.Add(sampleBundle().appendTo(nil))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		b, err := decodeBundle(encoded)
		if err != nil {
			return
		}
		again, err := decodeBundle(b.appendTo(nil))
		if err != nil || !bytes.Equal(again.appendTo(nil), b.appendTo(nil)) {
			t.Fatalf("%v became %v, %v", b, again, err)
		}
		for i := range b {
			e := b[i].Entry()
			if alone, err := DecodeEntry(e.Append(nil)); err != nil || alone.Hash() != e.Hash() || !alone.FitsBundle() {
				t.Fatalf("%+v is no entry by itself: %v", e, err)
			}
		}
	})
}
