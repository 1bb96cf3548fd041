package syncproto

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"resonate/merkle"
	"resonate/pkg/encoding/delta"
)

func TestDifferences(t *testing.T) {
	old := make([]byte, 20_000)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(old)
	edited := slices.Concat(old[:7000], []byte("an edit"), old[7000:])
	src := newMemSource()
	wants := slices.Concat(src.add(t, "edited", edited), src.add(t, "new", edited), src.add(t, "unrelated", edited))
	olds := [][]byte{old, nil, bytes.Repeat([]byte("x"), len(old))}
	serving(t, src, func(t *testing.T, f *Fetcher) {
		sizes := make([]int, len(wants))
		err := f.Differences(wants, func(i int) []byte { return olds[i] }, func(i int, data []byte, sent int, err error) error {
			if sizes[i] = sent; !bytes.Equal(data, edited) {
				t.Errorf("%s: got %d other bytes, and %v", wants[i].Path, len(data), err)
			}
			return nil
		})
		if err != nil || sizes[0] == 0 || sizes[0] > 700 || sizes[1] != len(edited) || sizes[2] != len(edited) {
			t.Errorf("got %v bytes and %v, want a difference and two whole blocks", sizes, err)
		}
	})
}

// Two pieces can have the same checksum: these differ by the polynomial of the CRC.
func TestWrongDifferenceIsFetchedAgain(t *testing.T) {
	const size = 1 << 16
	old, other := make([]byte, size), make([]byte, size)
	copy(other, "\xf1\x76\xec\x05\x01")
	if !bytes.Equal(delta.Sign(old), delta.Sign(other)) {
		t.Fatal("the signatures differ")
	}
	src := newMemSource()
	content := src.add(t, "f", other)[0].Content
	wants := []Want{{Path: "f", Content: content, Block: merkle.Block{Size: size}}}
	serving(t, src, func(t *testing.T, f *Fetcher) {
		var got [][]byte
		err := f.Differences(wants, func(int) []byte { return old }, func(_ int, data []byte, _ int, err error) error {
			got = append(got, bytes.Clone(data))
			return err
		})
		if err != nil || len(got) != 1 || !bytes.Equal(got[0], other) {
			t.Errorf("got %d results and %v, want the right block once", len(got), err)
		}
	})
}

func TestShortLevelsFindTheSameDifferences(t *testing.T) {
	var mine, theirs merkle.Tree
	for i, path := range []string{"same", "edited", "d/same", "e/edited"} {
		e := &merkle.Entry{Kind: merkle.File, Size: 1, Content: hash(1)}
		mine.Put(path, e)
		if i%2 == 1 {
			e = &merkle.Entry{Kind: merkle.File, Size: 1, Content: hash(2)}
		}
		theirs.Put(path, e)
	}
	d := NewDiff()
	levels := Answer(&theirs, d.Start())[0]
	long, _ := appendFrame(nil, levels, MaxFrame)
	levels.Shorten()
	if short, _ := appendFrame(nil, levels, MaxFrame); len(long)-len(short) < 4*(merkle.HashSize-shortHash) {
		t.Errorf("got %d bytes, and %d with whole hashes", len(short), len(long))
	}
	found, err := d.Take(&mine, levels)
	if err != nil || !slices.Equal(found.Entries, []string{"edited"}) || !slices.Equal(found.Ask.Places, []merkle.BucketID{{Dir: "e"}}) {
		t.Errorf("got %+v, %v", found, err)
	}
}
