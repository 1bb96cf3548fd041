package catalog

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"resonate/internal/folder/index"
	"resonate/internal/test/level"
	"resonate/merkle"
)

// TestRecordHoldsAll holds that a record gives back what it was given.
func TestRecordHoldsAll(t *testing.T) {
	disk := index.Disk{Kind: merkle.File, Mode: 0o644, Inode: 1, Size: 2, MTime: 3, Checked: 4, ReadAt: 5}
	full := disk
	full.XattrHash, full.Refused, full.Owner = merkle.Hash{6}, "user.a\x00", "0:0"
	list := merkle.BlockList{{Hash: merkle.Hash{7}, Size: 8}}
	var rec Record
	for _, d := range []index.Disk{disk, full, disk} {
		rec.SetBlocks(list)
		rec.SetDirMTime(9)
		if rec.SetDisk(d); rec.Disk() != d || rec.DirMTime() != 9 || !reflect.DeepEqual(rec.Blocks(), list) {
			t.Errorf("record = %+v, %d, %v, want %+v, 9, %v", rec.Disk(), rec.DirMTime(), rec.Blocks(), d, list)
		}
		rec.SetDirMTime(0)
		if rec.SetBlocks(nil); rec.Disk() != d || rec.DirMTime() != 0 || rec.Blocks() != nil {
			t.Errorf("record without hint and list = %+v, %d, %v, want %+v", rec.Disk(), rec.DirMTime(), rec.Blocks(), d)
		}
	}
	if rec.extra != nil {
		t.Error("what is rare is kept although there is nothing")
	}
}

// TestRecordTable does random things to a table and its tree, and compares it with a map after each.
func TestRecordTable(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("computes for seconds in one goroutine")
	}
	s := New(Options{})
	random, want := rand.New(rand.NewPCG(1, 2)), make(map[string]int64)
	paths := []string{"a", "a/b", "a/b/c", "d"}
	for i := range 150 { // more than a list of the tree holds
		paths = append(paths, fmt.Sprint("d/", i))
	}
	for step := range int64(20_000) {
		path := paths[random.IntN(min(len(paths), 4+int(step%400)))]
		switch random.IntN(9) {
		case 0, 1:
			s.PutEntry(path, &merkle.Entry{Kind: merkle.Dir})
		case 2:
			s.PutEntry(path, &merkle.Entry{Kind: merkle.Tombstone})
			s.Tree.DropCovered(nil)
		case 3:
			s.PutEntry(path, nil)
		case 4, 5:
			s.EnsureRecord(path).Size, want[path] = step, step
		case 6:
			s.PackRecord(path, Record{Size: step})
			want[path] = step
		case 7:
			s.SetRecord(path, nil)
			delete(want, path)
		case 8:
			s.Pack()
		}
		found := 0
		for path, rec := range s.AllRecords() {
			if size, ok := want[path]; !ok || rec.Size != size || s.Record(path) != rec {
				t.Fatalf("step %d: %s has the record of step %d, want that of %d (%v)", step, path, rec.Size, size, ok)
			}
			found++
		}
		if found != len(want) || s.RecordCount() != len(want) {
			t.Fatalf("step %d: %d records are found and %d counted, want %d", step, found, s.RecordCount(), len(want))
		}
	}
}
