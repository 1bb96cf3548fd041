//go:build !portable

package index

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
)

// mapped returns how many KiB of a file are in this process's memory.
func mapped(t *testing.T, path string) int {
	t.Helper()
	maps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Skip(err)
	}
	found := regexp.MustCompile(`(?s)` + regexp.QuoteMeta(path) + `\n.*?\nRss: +(\d+)`).FindSubmatch(maps)
	if found == nil {
		t.Fatalf("%s is not mapped", path)
	}
	n, _ := strconv.Atoi(string(found[1]))
	return n
}

// TestManyRecordsTakeLittleRoom checks that a large group fills its pages, and that Unmap releases the pages that Load
// read.
func TestManyRecordsTakeLittleRoom(t *testing.T) {
	path := filepath.Join(t.TempDir(), "index.db")
	x, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer x.Close()
	const n = 2000
	r := Record{Disk: Disk{Kind: 1, Owner: fmt.Sprintf("%0200d", 0)}}
	var changes []Change
	for i := range n {
		changes = append(changes, Change{Path: fmt.Sprintf("d/%04d", n-i), Record: &r})
	}
	if err := x.Commit(changes, nil); err != nil {
		t.Fatal(err)
	}
	load(t, x)
	if got := mapped(t, path) << 10 / n; got < 200 || got > 400 {
		t.Errorf("a record of 200 bytes takes %d, want up to 400", got)
	}
	if x.Unmap(); mapped(t, path) != 0 {
		t.Errorf("%d KiB are mapped after Unmap, want none", mapped(t, path))
	}
	if got := len(load(t, x)); got != n {
		t.Errorf("%d records after Unmap, want %d", got, n)
	}
}
