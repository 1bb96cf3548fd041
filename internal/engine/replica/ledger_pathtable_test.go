package replica

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// The same changes are made to a table and to the maps, also during an iteration.
func TestPathTableBehavesLikeOneMapPerFlag(t *testing.T) {
	var table pathTable
	want := map[pathFlag]map[string]bool{runnable: {}, changedHere: {}, retrying: {}}
	chance := rand.New(rand.NewPCG(1, 1))
	flip := func() {
		path, has := fmt.Sprint(chance.IntN(12)), chance.IntN(3) == 0
		f := []pathFlag{runnable, changedHere, retrying}[chance.IntN(3)]
		switch {
		case f == changedHere && has:
			table.setChange(path, &change{path: path})
		case f == changedHere:
			table.setChange(path, nil)
		case f == retrying && has:
			table.setRetryAt(path, time.Unix(1, 0))
		case f == retrying:
			table.setRetryAt(path, time.Time{})
		default:
			table.note(path, f, has)
		}
		if delete(want[f], path); has {
			want[f][path] = true
		}
	}
	for range 5000 {
		for path := range table.with(runnable) {
			if !want[runnable][path] {
				t.Fatalf("%s is yielded after it has lost the fact", path)
			}
			flip()
		}
		flip()
		all := make(map[string]bool)
		for f, paths := range want {
			maps.Copy(all, paths)
			if got, want := table.sorted(f), slices.Sorted(maps.Keys(paths)); !slices.Equal(got, want) || table.count(f) != len(want) {
				t.Fatalf("fact %b: got %q, counted as %d; want %q", f, got, table.count(f), want)
			}
		}
		for i := range 12 {
			path := fmt.Sprint(i)
			if p := table.at(path); (p.change != nil) != want[changedHere][path] || p.retryAt.IsZero() == want[retrying][path] {
				t.Fatalf("%s has the change %v and the time %v, which are not what was stored", path, p.change, p.retryAt)
			}
		}
		if len(table.states) != len(all) {
			t.Fatalf("the table has %d paths, want %d: those with a fact", len(table.states), len(all))
		}
	}
}
