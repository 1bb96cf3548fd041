package transfer

import (
	"testing"
	"time"

	"resonate/merkle"
)

// TestOldLists sees lists remembered for a while, and within their bounds.
func TestOldLists(t *testing.T) {
	var o OldLists
	list := func(n int) merkle.BlockList { return make(merkle.BlockList, n) }
	now := time.Unix(1e9, 0)
	o.Add("f", merkle.Hash{1}, list(MinOldList-1), now)
	o.Add("f", merkle.Hash{2}, list(MinOldList), now)
	if o.Get(merkle.Hash{1}) != nil || o.Get(merkle.Hash{2}) == nil {
		t.Error("want the long one alone to be remembered")
	}
	o.Add("f", merkle.Hash{3}, list(MinOldList), now.Add(2*oldListAge))
	if o.Get(merkle.Hash{2}) != nil || o.Get(merkle.Hash{3}) == nil {
		t.Error("want the old one to be forgotten")
	}
	for i := range 10 {
		o.Add("f", merkle.Hash{4, byte(i)}, list(100_000), now.Add(2*oldListAge))
	}
	if o.bytes > maxOldLists || o.Get(merkle.Hash{4, 9}) == nil || o.Get(merkle.Hash{4, 0}) != nil {
		t.Errorf("%d bytes remembered, want at most %d: the newest", o.bytes, maxOldLists)
	}
}
