package replica

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"resonate/merkle"
)

// TestRecordTable does random things to a table and its tree, and compares it with a map after each.
func TestRecordTable(t *testing.T) {
	if testing.Short() {
		t.Skip("computes for seconds in one goroutine")
	}
	var s state
	random, want := rand.New(rand.NewPCG(1, 2)), make(map[string]int64)
	paths := []string{"a", "a/b", "a/b/c", "d"}
	for i := range 150 { // more than a list of the tree holds
		paths = append(paths, fmt.Sprint("d/", i))
	}
	for step := range int64(20_000) {
		path := paths[random.IntN(min(len(paths), 4+int(step%400)))]
		switch random.IntN(9) {
		case 0, 1:
			s.putEntry(path, &merkle.Entry{Attributes: merkle.Attributes{Kind: merkle.Dir}})
		case 2:
			s.putEntry(path, &merkle.Entry{Attributes: merkle.Attributes{Kind: merkle.Tombstone}})
			s.tree.DropTombstones(nil)
		case 3:
			s.putEntry(path, nil)
		case 4, 5:
			s.record(path).size, want[path] = step, step
		case 6:
			s.packRecord(path, record{size: step})
			want[path] = step
		case 7:
			s.setRecord(path, nil)
			delete(want, path)
		case 8:
			s.packRecords()
		}
		found := 0
		for path, rec := range s.allRecords() {
			if size, ok := want[path]; !ok || rec.size != size || s.recordAt(path) != rec {
				t.Fatalf("step %d: %s has the record of step %d, want that of %d (%v)", step, path, rec.size, size, ok)
			}
			found++
		}
		if found != len(want) || s.records.len() != len(want) {
			t.Fatalf("step %d: %d records are found and %d counted, want %d", step, found, s.records.len(), len(want))
		}
	}
}
