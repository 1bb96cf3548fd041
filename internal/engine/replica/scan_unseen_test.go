package replica

import (
	"os"
	"testing"

	"resonate/internal/test/level"
)

// A user removes a received file, and puts it back after the deletion was published.
func TestReceivedFileThatComesBackIsScanned(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	for _, row := range []struct {
		name string
		path string        // what goes
		then func(n *node) // before it comes back
		want tree
	}{
		{"a directory", "d", nil, tree{"d/x": "x", "f": "f"}},
		{"a file", "f", nil, tree{"d/x": "x", "f": "f"}},
		{"over what replaced it", "f", func(n *node) { n.write("f", "other") }, tree{"d/x": "x", "f": "f"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", nil), startNode(t, "b", nil)
			connect(a, b)
			tree{"d/x": "x", "f": "f"}.write(t, a.dir)
			holds(t, tree{"d/x": "x", "f": "f"}, a, b)
			outside := b.dir + "-outside"
			if err := os.Rename(b.path(row.path), outside); err != nil {
				t.Fatal(err)
			}
			if row.then != nil {
				row.then(b)
			}
			settled(t, b)
			sameFolders(t, a, b)
			if err := os.Rename(outside, b.path(row.path)); err != nil {
				t.Fatal(err)
			}
			holds(t, row.want, a, b)
		})
	}
}
