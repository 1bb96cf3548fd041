//go:build unix

package replica

import (
	"errors"
	"slices"
	"testing"

	"resonate/internal/control"
	"resonate/internal/folder"
)

func TestTreeListsTheSameEntriesWithAnyPageSize(t *testing.T) {
	base := tree{"d/e/f": "x", "d/g": "yy", "d.txt": "", "l": "-> d", "gone": "z"}
	a, away := startNode(t, "a", base), startNode(t, "b", nil)
	w := connect(a, away)
	holds(t, base, a, away)
	w.cut() // so the deletion is kept
	a.remove("gone")
	settled(t, a)
	for _, row := range []struct {
		q    control.TreeQuery
		want []string
	}{
		{control.TreeQuery{}, []string{"directory ", "directory d", "directory d/e", "file d/e/f", "file d/g", "file d.txt", "symlink l"}},
		{control.TreeQuery{Depth: 1}, []string{"directory ", "directory d", "file d.txt", "symlink l"}},
		{control.TreeQuery{Path: "d", Depth: 1}, []string{"directory d", "directory d/e", "file d/g"}},
		{control.TreeQuery{Path: "d/g"}, []string{"file d/g"}},
		{control.TreeQuery{Depth: 1, Deleted: true}, []string{"directory ", "directory d", "file d.txt", "deleted gone", "symlink l"}},
		{control.TreeQuery{Path: "gone", Deleted: true}, []string{"deleted gone"}},
	} {
		for _, limit := range []int{0, 1, 2, 3} {
			if limit == 1 && row.q.Path == "" {
				continue // the folder itself has the path that means: from the beginning
			}
			row.q.Limit = limit
			if got := a.listed(row.q); !slices.Equal(got, row.want) {
				t.Errorf("%+v: got %q, want %q", row.q, got, row.want)
			}
		}
	}
	for _, p := range []string{"none", "gone", "d/none"} {
		if _, err := a.replica().Tree(t.Context(), control.TreeQuery{Path: p}); !errors.Is(err, control.ErrNotFound) {
			t.Errorf("tree of %s: got %v, want %v", p, err, control.ErrNotFound)
		}
	}
	if _, err := a.replica().Tree(t.Context(), control.TreeQuery{Path: "../x"}); !errors.Is(err, control.ErrBadArgument) {
		t.Errorf("tree of ../x: got %v, want %v", err, control.ErrBadArgument)
	}
	page, err := a.replica().Tree(t.Context(), control.TreeQuery{})
	if err != nil {
		t.Fatal(err)
	}
	s := a.status()
	if top := page.Entries[0]; *top.Below != s.Roots || top.Size != s.Bytes {
		t.Errorf("the folder: got %+v, want roots %+v and %d bytes", top, s.Roots, s.Bytes)
	}
}

func TestWhyExplainsPathsThatAreNotSynced(t *testing.T) {
	a := startNode(t, "a", tree{"f": "x", "d/g": "y", "l": "-> d"})
	if err := mkfifo(a.path("pipe")); err != nil {
		t.Fatal(err)
	}
	settled(t, a)
	until(t, "the pipe was noticed", func() bool { return len(a.status().Problems) > 0 })
	a.remove("d/g")
	settled(t, a)
	a.wantWhy("none", "unknown", "is not in the index", false)
	a.wantWhy("none/at/all", "unknown", "is not in the index", false)
	a.wantWhy("l/g", "not synced", "l in its path is not a directory", false)
	a.wantWhy("f/g", "not synced", "f in its path is not a directory", false)
	a.wantWhy("pipe", "not synced", "sockets, pipes and devices", false)
	a.wantWhy(folder.MarkerPath, "own", "reserved for resonate", false)
	a.wantWhy(folder.TmpDir+"/x", "own", "temporary", false)
	a.wantWhy("d/g", "deleted", "deleted by "+a.replica().Node().Short(), true)
	for _, p := range []string{"", "../x", "/etc"} {
		if _, err := a.replica().Why(t.Context(), control.WhyQuery{Path: p}); !errors.Is(err, control.ErrBadArgument) {
			t.Errorf("why %q: got %v, want %v", p, err, control.ErrBadArgument)
		}
	}
}
