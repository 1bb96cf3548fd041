//go:build !portable

package inuse

import (
	"os"
	"testing"

	"resonate/replica/internal/fixture"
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
	a := CheckAhead(f.Folder.Root, paths)
	defer a.Stop()
	a.worker.Wait()
	for i, path := range paths {
		if got := a.HasNoWriter(i); got != (path == "closed") {
			t.Errorf("%q has no writer: %v", path, got)
		}
	}
}
