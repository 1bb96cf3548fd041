//go:build unix

package main

import (
	"os"
	"testing"
)

func TestTimeSaves(t *testing.T) {
	for _, c := range []struct {
		name        string
		arrives     bool
		ends        []condition
		saves, lost float64
	}{
		{name: "all arrive", arrives: true, saves: 2},
		{name: "the load goes on", arrives: true, ends: []condition{func() bool { return false }}, saves: 2},
		{name: "the load is over", arrives: true, ends: []condition{func() bool { return true }}, saves: 1},
		{name: "none arrives", saves: 1, lost: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			p := &pair{root: t.TempDir(), a: t.TempDir(), b: t.TempDir()}
			if c.arrives {
				p.b = p.a
			}
			var err error
			p.procs.log, err = os.Create(p.root + "/log")
			must(t, err)
			defer p.procs.log.Close()
			must(t, os.MkdirAll(p.state(near), 0o700))
			got := make(map[string]float64)
			_, err = scene{size: 10}.timeSaves(t.Context(), &series{size: sizes{edits: 2}}, p, c.ends,
				func(row string, figure float64) { got[row] = figure })
			must(t, err)
			if got["saves"] != c.saves || got["saves that did not arrive"] != c.lost {
				t.Errorf("got %v, want %v saves, of which %v did not arrive", got, c.saves, c.lost)
			}
		})
	}
}

func TestParseBlockStat(t *testing.T) {
	if got, err := parseBlockStat("  65  0  2130  4  120  7  352  31  0  20  35\n"); got != 352*512 || err != nil {
		t.Errorf("got %d, %v, want %d", got, err, 352*512)
	}
	if _, err := parseBlockStat("1 2 3"); err == nil {
		t.Error("three fields were accepted")
	}
}
