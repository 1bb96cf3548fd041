package runner

import "testing"

func TestHeapPacer(t *testing.T) {
	var p heapPacer
	check := func(what string, mib uint64, want int) {
		t.Helper()
		if got := p.percent(mib << 20); got != want {
			t.Errorf("%s, %d MiB: got %d percent, want %d", what, mib, got, want)
		}
	}
	check("before the first collection", 0, 100)
	check("a small folder", 3, 100)
	for range busyFor {
		check("a first sync begins", 16, 300)
	}
	check("a small heap", 16, 100)
	check("growing", 96, 50)
	for range steadyAfter {
		check("just grown", 400, leastPercent)
	}
	check("steady", 405, 100)
	check("shrunk", 300, 100)
	check("growing again", 500, leastPercent)
	p = heapPacer{moving: 3}
	check("a move begins", 16, 100)
	check("a move", 32, 50)
	check("a large move", 80, leastPercent)
	check("after a move", 96, 50)
	p = heapPacer{ofPass: true}
	check("a pass begins", 0, passPercent)
	check("a pass", 24, 200)
	check("a pass past its garbage", 96, 50)
	check("a large pass", 400, leastPercent)
}
