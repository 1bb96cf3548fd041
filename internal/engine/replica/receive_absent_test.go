package replica

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"resonate/internal/reconcile"
	"resonate/internal/test/level"
)

// TestReturningMemberFollowsManyRenames has more renames wait, over a restart, than stay parsed.
func TestReturningMemberFollowsManyRenames(t *testing.T) {
	level.Slow(t)
	const count = 3000
	files := tree{"cur/": ""}
	for i := range count {
		files[fmt.Sprint("new/", i)] = fmt.Sprint("mail ", i)
	}
	a, b := newNode(t, "a", files), newNode(t, "b", nil)
	for _, n := range []*node{a, b} {
		n.o.Burst = reconcile.Burst{}
		n.start()
	}
	line := connect(a, b)
	settled(t, a, b)
	line.cut()
	for i := range count {
		if err := os.Rename(a.path(fmt.Sprint("new/", i)), a.path(fmt.Sprint("cur/", i))); err != nil {
			t.Fatal(err)
		}
	}
	b.write("new/7", "mail 7, edited under the old name")
	settled(t, a)
	a.end()
	a.start()
	indexSize := func() int64 {
		info, err := os.Stat(filepath.Join(a.replica().State(), "index.db"))
		if err != nil {
			t.Fatal(err)
		}
		return info.Size()
	}
	away := indexSize()

	line.restore()
	settled(t, a, b)
	for _, n := range []*node{a, b} {
		left, _ := os.ReadDir(n.path("new"))
		if got, err := os.ReadFile(n.path("cur/7")); string(got) != "mail 7, edited under the old name" || len(left) > 0 {
			t.Errorf("the edited file has %q (%v), and %d old names are left", got, err, len(left))
		}
	}
	eventually(t, "the notes are dropped, and the index shrinks", func() (why string) {
		a.inLoop(func(r *Replica) {
			if size := indexSize(); r.notes.Notes.Len() > 0 || size >= away {
				why = fmt.Sprintf("%d notes; %d bytes, and %d before", r.notes.Notes.Len(), size, away)
			}
		})
		return why
	})
}
