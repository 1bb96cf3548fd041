package replica

import (
	"os"
	"testing"
	"time"
)

// A peer's version is put at a name, and the peer then moves or removes it. A user takes the file back to that name.
func TestFileMovedBackIsNotTakenForAnOwnWrite(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name     string
		tree     tree
		from, to string
	}{
		{"a file", tree{"f": "content"}, "f", "g"},
		{"a directory", tree{"d/in": "content", "d/too": "content"}, "d", "e"},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", nil), startNode(t, "b", nil)
			connect(a, b)
			b.on("apply.rename", func() error { // in the loop: it does not come to rest before the user is back
				for path := range row.tree {
					if b.replica().ownWrites.Drop(path) {
						t.Errorf("the watcher would pass over %s, if the user were back before the loop goes on", path)
					}
				}
				go func() {
					for os.Rename(b.path(row.to), b.path(row.from)) != nil && t.Context().Err() == nil {
						time.Sleep(time.Millisecond)
					}
				}()
				return nil
			})
			row.tree.write(t, a.dir)
			holds(t, row.tree, a, b)
			a.rename(row.from, row.to)
			holds(t, row.tree, a, b)
		})
	}
}
