package merkle

import (
	"errors"
	"reflect"
	"slices"
	"testing"
)

func doubted(d *Doubt) *Entry {
	n := NodeID{1}
	return &Entry{Kind: Tombstone, Version: Version{Vector: Vector{{n, 9}}, Author: n, Stamp: 9, Doubt: d}}
}

func TestDoubt(t *testing.T) {
	gap := Gap{Node: NodeID{1}, After: 3, Last: 5}
	e := doubted(&Doubt{Gaps: []Gap{gap}, Debris: true})
	back, err := DecodeEntry(e.Append(nil))
	if err != nil || !reflect.DeepEqual(back, e) {
		t.Fatalf("decoded: got %+v, %v, want %+v", back, err, e)
	}
	for op, want := range map[Component]bool{{gap.Node, 3}: false, {gap.Node, 4}: true, {gap.Node, 5}: true, {gap.Node, 6}: false, {NodeID{2}, 4}: false} {
		if got := e.Version.Missed(op); got != want {
			t.Errorf("missed %v: got %v, want %v", op, got, want)
		}
	}
	var packer packer
	packer.pack(doubted(nil))
	if p := packer.pack(e); p.hash() != e.Hash() {
		t.Error("the tree drops the doubt")
	}
	if _, err := DecodeEntry(doubted(&Doubt{Gaps: slices.Repeat([]Gap{gap}, MaxGaps+1)}).Append(nil)); !errors.Is(err, ErrFormat) {
		t.Errorf("too many gaps: got %v, want ErrFormat", err)
	}
}

func FuzzDecodeDoubt(f *testing.F) {
	f.Add((&Doubt{Gaps: []Gap{{NodeID{1}, 3, 5}}, Debris: true}).append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		d, err := decodeDoubt(b)
		if err != nil {
			return
		}
		if again, err := decodeDoubt(d.append(nil)); err != nil || !reflect.DeepEqual(again, d) {
			t.Errorf("encoded and decoded again: got %+v, %v, want %+v", again, err, d)
		}
	})
}
