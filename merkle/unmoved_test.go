package merkle

import (
	"slices"
	"strings"
	"testing"
)

func TestUnmoved(t *testing.T) {
	blocks := func(words string) (l BlockList) {
		for w := range strings.FieldsSeq(words) {
			l = append(l, Block{HashBlock([]byte(w)), uint32(len(w))})
		}
		return l
	}
	for _, row := range []struct {
		old, now string
		want     []Span
	}{
		{"aa bbb c", "aa bbb c", []Span{{0, 6}}},
		{"aa bbb c", "aa xxx c", []Span{{0, 2}, {5, 6}}},
		{"aa bbb c", "aa x yy c", []Span{{0, 2}, {5, 6}}},
		{"aa x yy c", "aa bbb c", []Span{{0, 2}, {5, 6}}},
		{"aa bbb c", "aa bbb cd e", []Span{{0, 5}}},
		{"aa bbb c", "aa", []Span{{0, 2}}},
		{"aa bbb c", "x aa bbb c", nil},
		{"aa bb", "bb aa", nil},
		{"", "aa", nil},
		{"aa", "", nil},
	} {
		if got := blocks(row.now).Unmoved(blocks(row.old)); !slices.Equal(got, row.want) {
			t.Errorf("%q after %q: got %v, want %v", row.now, row.old, got, row.want)
		}
	}
}
