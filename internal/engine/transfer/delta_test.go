package transfer

import (
	"maps"
	"testing"

	"resonate/merkle"
)

// blocksOf has a block for each letter: of 100 bytes for a small one, and of 130 for a capital.
func blocksOf(letters string) (list merkle.BlockList) {
	for _, letter := range []byte(letters) {
		b := merkle.Block{Hash: merkle.Hash{letter}, Size: 100}
		if letter < 'a' {
			b.Size = 130
		}
		list = append(list, b)
	}
	return list
}

func TestChangedSpans(t *testing.T) {
	type spans = map[int]merkle.Span
	span := func(start, end int64) merkle.Span { return merkle.Span{Start: start, End: end} }
	for _, c := range []struct {
		name, old, list string
		want            spans
	}{
		{"the first has grown", "abc", "Xbc", spans{0: span(0, 100)}},
		{"two edits, after a shift", "abcde", "Xbcye", spans{0: span(0, 100), 3: span(300, 400)}},
		{"all overwritten", "abc", "xyz", spans{0: span(0, 100), 1: span(100, 200), 2: span(200, 300)}},
		{"a run has grown", "abcde", "aXyze", spans{1: span(100, 260), 2: span(200, 360), 3: span(300, 400)}},
		{"inserted between two", "ab", "axb", spans{}},
		{"appended", "ab", "aXy", spans{1: span(100, 200), 2: span(130, 200)}},
		{"after repeated blocks", "aaab", "aaax", spans{3: span(300, 400)}},
	} {
		if got := changedSpans(blocksOf(c.old), blocksOf(c.list)); !maps.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
