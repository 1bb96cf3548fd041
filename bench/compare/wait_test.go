//go:build unix

package main

import "testing"

func TestPendingChecksBothEnds(t *testing.T) {
	yes, no := func() bool { return true }, func() bool { return false }
	for i, row := range []struct {
		list []condition
		want int
	}{
		{[]condition{yes, yes}, 0},
		{[]condition{yes, no}, 1},
		{[]condition{no, yes, yes}, 1},
		{[]condition{yes, no, yes, no, yes}, 3},
	} {
		if got := len(pending(row.list)); got != row.want {
			t.Errorf("row %d: %d conditions are left, want %d", i, got, row.want)
		}
	}
}
