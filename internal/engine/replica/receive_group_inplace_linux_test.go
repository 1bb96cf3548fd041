//go:build !portable

package replica

import (
	"os"
	"path/filepath"
	"testing"
)

// The files of a group are checked only when it is committed.
func TestGroupSparesEditedAndOpenFiles(t *testing.T) {
	t.Parallel()
	a, b, w := returningNode(t)
	const edited, open = "d1/f1", "d2/f59"
	writer, err := os.OpenFile(b.path(open), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	b.once("fetch.create", func() { b.write(edited, "\x00mine") })
	w.restore()
	until(t, "the open file waits", func() bool { return b.problemAt(open) != "" })
	if !b.has(open, manyTexts("")[open]) {
		t.Error("the open file was replaced")
	}
	writer.Close()
	until(t, "both versions of the edited file are on a", func() bool {
		found, _ := filepath.Glob(a.path(edited + ".conflict-*"))
		return len(found) == 1
	})
	sameFolders(t, a, b)
}
