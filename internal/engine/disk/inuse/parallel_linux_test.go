//go:build !portable

package inuse

import (
	"os"
	"testing"

	"resonate/internal/test/fixture"
)

func TestAheadClearsOnlyClosedFiles(t *testing.T) {
	f := fixture.New(t)
	f.Write("closed", "a")
	f.Write("open", "b")
	writer, err := os.OpenFile(f.Path("open"), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	paths := []string{"", "open", "closed", "missing", ""}
	want, err := f.Folder.Root.Lstat("closed")
	if err != nil {
		t.Fatal(err)
	}
	for _, who := range []string{"worker", "owner"} {
		a := CheckAhead(f.Folder.Root, paths)
		a.worker.Wait()
		if who == "owner" {
			clear(a.closed)
		}
		for i, path := range paths {
			if got := a.Closed(i); (got != nil) != (path == "closed") || got != nil && *got != want {
				t.Errorf("checked by the %s, %q has the stat %v", who, path, got)
			}
		}
		a.Stop()
	}
}
