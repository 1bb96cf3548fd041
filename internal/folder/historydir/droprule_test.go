package historydir

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestVersionsToDrop(t *testing.T) {
	const day, block, film = 24 * time.Hour, 4 << 10, 3 << 20
	now := time.Date(2026, 3, 4, 0, 0, 0, 0, time.UTC)
	kept := func(path string, age time.Duration, bytes int64) stored {
		at := now.Add(-age)
		return stored{Path: path, Time: at, File: KeptPath(path, at), space: Space{bytes, 1}}
	}
	brief := func(v stored) stored { v.MTime = v.Time.Add(-time.Second); return v }
	difference := func(v stored) stored { v.File, v.difference = differencePath(v.File), true; return v }
	linked := func(v stored) stored { v.linked = true; return v }
	films := []stored{kept("film1", 3*time.Second, film), kept("film2", 2*time.Second, film), kept("film3", time.Second, film)}
	for name, row := range map[string]struct {
		all  []stored
		need Space
		want []string // path and age
	}{
		"no need": {films, Space{}, nil},
		"films before a letter": {
			append([]stored{kept("letter", 29*day, block)}, films...), Space{Bytes: block}, []string{"film1 3s"},
		},
		"an old letter that would not help": {
			append([]stored{kept("letter", 300*day, block)}, films...), Space{Bytes: film * 3 / 2}, []string{"film1 3s", "film2 2s"},
		},
		"small files by age": {
			[]stored{kept("new", time.Hour, 8*block), kept("old", 2*time.Hour, block)}, Space{Bytes: 1}, []string{"old 2h0m0s"},
		},
		"one path by age": {
			[]stored{kept("f", time.Hour, film), kept("f", 2*time.Hour, film/2)}, Space{Bytes: 1}, []string{"f 2h0m0s"},
		},
		"a short-lived version first": {
			[]stored{kept("old", 9*day, block), brief(kept("log", 2*time.Hour, block)), brief(kept("log", time.Hour, block))},
			Space{Bytes: 1}, []string{"log 2h0m0s"},
		},
		"a difference goes with its base": {
			[]stored{difference(kept("f", 2*time.Hour, block)), kept("f", time.Hour, film)},
			Space{Bytes: 2 * block}, []string{"f 2h0m0s", "f 1h0m0s"},
		},
		"a chain from its old end": {
			[]stored{
				difference(kept("f", 3*time.Hour, block)), brief(difference(kept("f", 2*time.Hour, block))), kept("f", time.Hour, film),
			},
			Space{Bytes: 1}, []string{"f 3h0m0s"},
		},
		"no base of a difference that stays": {
			[]stored{linked(difference(kept("f", 2*time.Hour, block))), kept("f", time.Hour, film), kept("g", time.Hour, block)},
			Space{Bytes: 1}, []string{"g 1h0m0s"},
		},
		"inodes by age": {
			append([]stored{kept("empty", time.Hour, inodeBytes)}, films...), Space{Inodes: 1}, []string{"empty 1h0m0s"},
		},
	} {
		var got []string
		c := dropChoice{now: now, need: row.need, may: func(v stored) bool { return !v.linked }, most: len(row.all)}
		c.consider(row.all)
		for _, v := range c.chosen() {
			got = append(got, fmt.Sprint(v.Path, " ", now.Sub(v.Time)))
		}
		if !slices.Equal(got, row.want) {
			t.Errorf("%s: got %q, want %q", name, got, row.want)
		}
	}
}
