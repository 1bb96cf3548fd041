package session

import (
	"testing"

	"resonate/merkle"
)

func TestHorizonStopsBeforeAnOperation(t *testing.T) {
	a, b := merkle.NodeID{1}, merkle.NodeID{2}
	seen := merkle.Vector{{Node: a, Stamp: 20}, {Node: b, Stamp: 30}}
	for _, row := range []struct {
		name string
		op   merkle.Component
		want merkle.Stamp // of a
	}{
		{"an earlier one", merkle.Component{Node: a, Stamp: 10}, 9},
		{"the last one", merkle.Component{Node: a, Stamp: 20}, 19},
		{"one that not all have seen", merkle.Component{Node: a, Stamp: 25}, 20},
		{"none", merkle.Component{}, 20},
	} {
		if got := before(seen, row.op); got.Of(a) != row.want || got.Of(b) != 30 {
			t.Errorf("%s: got %v, want the stamps %d and 30", row.name, got, row.want)
		}
	}
}
