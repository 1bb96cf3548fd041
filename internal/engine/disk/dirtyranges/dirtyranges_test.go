package dirtyranges

import (
	"slices"
	"testing"

	"resonate/merkle"
)

func TestAdjacentWritesAreOneSpan(t *testing.T) {
	var f trackedFile
	for _, s := range [][2]int64{{0, 10}, {10, 20}, {5, 8}, {40, 40}, {30, 31}} {
		f.addSpan(merkle.Span{Start: s[0], End: s[1]})
	}
	if want := []merkle.Span{{Start: 0, End: 20}, {Start: 30, End: 31}}; !slices.Equal(f.spans, want) {
		t.Errorf("spans = %v, want %v", f.spans, want)
	}
}

func TestFileWithTooManySpansIsReadWhole(t *testing.T) {
	f := trackedFile{blocks: merkle.BlockList{{Size: 1}}}
	for i := range int64(maxSpans + 1) {
		f.addSpan(merkle.Span{Start: 2 * i, End: 2*i + 1})
	}
	if f.blocks != nil {
		t.Error("the old block list is still trusted")
	}
}
