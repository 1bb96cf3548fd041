package catalog

import (
	"strconv"
	"testing"

	"resonate/internal/test/level"
	"resonate/merkle"
)

func TestPackCopiesOnlyArraysWithGaps(t *testing.T) {
	level.E2E(t)
	const n = 70 * chunkRecords
	for _, deleted := range []int{10, n / 2} {
		cat := New(Options{})
		for i := range n {
			path, rec := strconv.Itoa(i), Record{Inode: uint64(i)}
			rec.SetBlocks(merkle.BlockList{{Size: 1}})
			cat.PutEntry(path, &merkle.Entry{Kind: merkle.File})
			cat.PackRecord(path, rec)
		}
		for i := range deleted {
			cat.PutEntry(strconv.Itoa(i), nil) // its record becomes loose
		}
		cat.SetRecord(strconv.Itoa(n-1), &Record{Inode: n - 1})
		first := &cat.records.chunks[0][0]
		cat.Pack()
		if kept := first == &cat.records.chunks[0][0]; kept != (deleted == 10) || cat.RecordCount() != n {
			t.Errorf("%d deleted: arrays kept: %v, %d records; want %d", deleted, kept, cat.RecordCount(), n)
		}
		for i := range n {
			if rec := cat.Record(strconv.Itoa(i)); rec == nil || rec.Inode != uint64(i) || rec.Blocks() != nil {
				t.Fatalf("%d deleted: record %d is %+v", deleted, i, rec)
			}
		}
	}
}
