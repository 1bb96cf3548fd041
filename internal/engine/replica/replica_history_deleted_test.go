package replica

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"resonate/internal/control"
)

// wantDeleted checks the list of deleted files. peer is the only other node.
func (n *node) wantDeleted(dir string, peer *node, want ...string) {
	n.t.Helper()
	all, err := n.replica().restorer.Deleted(n.t.Context(), dir)
	var got []string
	for _, f := range all.Files {
		line := f.Path
		if f.Directory != "" {
			line += " with " + f.Directory
		}
		if f.Here {
			line += " here"
		} else if f.Node == peer.replica().Node().String() {
			line += " there"
		}
		if f.Version == nil {
			line += " unavailable"
		}
		got = append(got, line)
	}
	if err != nil || !slices.Equal(got, want) {
		n.t.Errorf("deleted below %q at %s: got %q, %v; want %q", dir, n.name, got, err, want)
	}
}

func TestListPreviewAndRestoreDeletedFiles(t *testing.T) {
	t.Parallel()
	a, b, _ := sharing(t, tree{"d/e/f": "1", "mine": "2", "theirs": "3", "edited": "4", "old": "5"})
	before := time.Now()
	a.write("edited", "44")
	if err := errors.Join(os.RemoveAll(a.path("d")), os.Remove(a.path("mine")), os.Remove(b.path("theirs"))); err != nil {
		t.Fatal(err)
	}
	holds(t, tree{"edited": "44", "old": "5"}, a, b)
	a.renames("old", "new", tree{"edited": "44", "new": "5"}, b)
	a.wantDeleted("", b, "d/e/f with d here", "mine here", "theirs there")
	b.wantDeleted("d", a, "d/e/f with d/e there")

	restorer := a.replica().restorer
	p, err := restorer.PreviewRestore(t.Context(), "", before)
	got, want := fmt.Sprint(p.Created, p.Replaced, p.Moved, p.Missing), "{3 [d/e/f mine theirs]} {1 [edited]} {1 [old]} {0 []}"
	if err != nil || got != want {
		t.Errorf("preview: got %s, %v; want %s", got, err, want)
	}
	if _, err := restorer.RestoreDeleted(t.Context(), "", []string{"edited", ""}); !errors.Is(err, control.ErrNotFound) {
		t.Errorf("restore a file that exists: got %v, want ErrNotFound", err)
	}
	if _, err := restorer.RestoreDeleted(t.Context(), "", []string{"theirs", "d"}); err != nil {
		t.Fatal(err)
	}
	holds(t, tree{"d/e/f": "1", "theirs": "3", "edited": "44", "new": "5"}, a, b)
	b.wantDeleted("", a, "mine there")
}
