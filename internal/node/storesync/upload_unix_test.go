//go:build unix

package storesync_test

import (
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// Only the store has the version that the machine has lost.
func TestEditAfterARestoreKeepsTheUploadedVersion(t *testing.T) {
	w := newWorld(t)
	w.join("off").stop()
	a := w.join("a", "report=one")
	a.sync()
	a.stop()
	backup := t.TempDir()
	w.must(exec.Command("cp", "-a", a.root+"/.", backup).Run())
	a.start()
	a.write("report=a day of work")
	a.sync()
	a.stop()

	w.must(os.RemoveAll(a.root))
	w.must(os.Rename(backup, a.root))
	a.start()
	a.write("report=a small fix")
	a.sync()
	files := slices.Sorted(maps.Keys(a.files()))
	if len(files) != 2 || !strings.HasSuffix(files[0], "=a day of work") || files[1] != "report=a small fix" {
		t.Errorf("a has %q, want its edit, and the uploaded version as a conflict copy", files)
	}
}
