package merkle

import (
	"errors"
	"reflect"
	"slices"
	"testing"
)

func withUncertainty(d *Uncertainty) *Entry {
	n := NodeID{1}
	return &Entry{Kind: Tombstone, Version: Version{Vector: Vector{{n, 9}}, Author: n, Stamp: 9, Uncertainty: d}}
}

func TestUncertainty(t *testing.T) {
	gap := Gap{Node: NodeID{1}, After: 3, Last: 5}
	e := withUncertainty(&Uncertainty{Gaps: []Gap{gap}, CrashRemnant: true})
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
	packer.pack(withUncertainty(nil))
	if p := packer.pack(e); p.hash() != e.Hash() {
		t.Error("the tree drops the doubt")
	}
	if _, err := DecodeEntry(withUncertainty(&Uncertainty{Gaps: slices.Repeat([]Gap{gap}, MaxGaps+1)}).Append(nil)); !errors.Is(err, ErrFormat) {
		t.Errorf("too many gaps: got %v, want ErrFormat", err)
	}
}

func FuzzDecodeUncertainty(f *testing.F) {
	f.Add((&Uncertainty{Gaps: []Gap{{NodeID{1}, 3, 5}}, CrashRemnant: true}).append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		d, err := decodeUncertainty(b)
		if err != nil {
			return
		}
		if again, err := decodeUncertainty(d.append(nil)); err != nil || !reflect.DeepEqual(again, d) {
			t.Errorf("encoded and decoded again: got %+v, %v, want %+v", again, err, d)
		}
	})
}
