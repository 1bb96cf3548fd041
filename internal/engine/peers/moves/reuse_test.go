package moves

import (
	"testing"

	"resonate/merkle"
)

func TestTextIsKeptIfHalfOfItsBytesRemain(t *testing.T) {
	for _, c := range []struct {
		before, after string
		want          bool
	}{
		{"a\nb\n", "c\nd\n", false},
		{"a\nb\n", "", false},
		{"a\nbb\n", "c\r\n  bb\r\n", true},
		{"item,amount\nrent,900\npower,60\n", "item,amount\nbooks,12\ntrain,45\n", false},
		{"one\ntwo\nthree\nfour\nfive\n", "1\nfour\nthree\ntwo\n5\n", true},
		{"a\n-\n-\n-\n-\nb\n", "c\n-\nd\n", false},
		{"Trip\nWe take teh early train, and walk.\n", "Trip\nWe take the early train, and walk.\n", true},
		{"met the bank\n", "buy milk\n", false},
		{"a long line with an end\n", "the long line with an aim\n", true},
		{"debug = off\n", "debug = on\n", true},
		{"1.9\n", "2.0\n", true},
		{`{"level":3,"lives":2}`, `{"name":"new","x":0}`, false},
	} {
		if got := KeepsHalfOfText([]byte(c.before), []byte(c.after)); got != c.want {
			t.Errorf("%q to %q: got %v, want %v", c.before, c.after, got, c.want)
		}
	}
}

func TestContentIsKeptIfHalfOfItsBlocksRemain(t *testing.T) {
	blocks := func(names string) (list merkle.BlockList) {
		for _, name := range []byte(names) {
			list = append(list, merkle.Block{Size: 100, Hash: merkle.Hash{name}})
		}
		return list
	}
	for _, c := range []struct {
		before, after string
		want          bool
	}{
		{"abcd", "xdaxxx", true},
		{"abcd", "axxx", false},
		{"abcd", "aaaa", false},
		{"", "a", false},
	} {
		if got := KeepsHalfOfBlocks(blocks(c.before), blocks(c.after)); got != c.want {
			t.Errorf("%q to %q: got %v, want %v", c.before, c.after, got, c.want)
		}
	}
}
