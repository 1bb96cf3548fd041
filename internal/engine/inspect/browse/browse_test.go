package browse

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder/ignore"
	"resonate/merkle"
)

func browser(files ...string) Browser {
	cat := new(catalog.Catalog)
	for _, path := range files {
		cat.Tree.Put(path, &merkle.Entry{Kind: merkle.File})
	}
	cat.Tree.Put("gone/zebra", &merkle.Entry{Kind: merkle.Tombstone})
	cat.Tree.Root() // as in a running node, the sums are known
	return Browser{
		Catalog:   cat,
		OnLoop:    func(_ context.Context, f func()) error { f(); return nil },
		Selection: func() ignore.Selection { return ignore.NewSelection(map[string]bool{"zoo/zebras": false}) },
	}
}

func TestBrowse(t *testing.T) {
	b := browser("Zebra.txt", "a10", "a2", "zoo/zebras/one", "zoo/a zébra")
	marks := map[string]string{control.DirPartly: "~", control.DirUnselected: "-"}
	for q, want := range map[control.BrowseQuery]string{
		{}:                     "~zoo, a2, a10, Zebra.txt",
		{Offset: 1, Limit: 2}:  "a2, a10",
		{Offset: 99, Limit: 3}: "Zebra.txt",
		{Path: "zoo"}:          "-zoo/zebras, zoo/a zébra",
		{Search: "zebra"}:      "-zoo/zebras, zoo/a zébra, Zebra.txt",
		{Search: "zebras/"}:    "-zoo/zebras/one",
		{Search: "horse"}:      "",
	} {
		page, err := b.Browse(t.Context(), q)
		var got []string
		for _, row := range page.Rows {
			got = append(got, marks[row.Selection]+row.Entry.Path)
		}
		if err != nil || strings.Join(got, ", ") != want || q.Limit == 0 && page.Total != len(got) {
			t.Errorf("%+v: got %q of %d, %v; want %s", q, got, page.Total, err, want)
		}
	}
	if _, err := b.Browse(t.Context(), control.BrowseQuery{Path: "gone"}); !errors.Is(err, control.ErrNotFound) {
		t.Errorf("a deleted directory: got %v, want ErrNotFound", err)
	}
}

// many returns n paths in some directories. Half of the names are not ASCII.
func many(n, dirs int) (paths []string) {
	names := []string{"IMG_%d.jpg", "Résumé %d.pdf", "Minutes of meeting %d.txt", "Отчёт %d.odt"}
	for i := range n {
		paths = append(paths, fmt.Sprintf("Project %d/"+names[i%len(names)], i%dirs, i))
	}
	return paths
}

func TestSearchTakesSeveralTurns(t *testing.T) {
	const n = 2*namesPerTurn + 1
	page, err := browser(many(n, 7)...).Browse(t.Context(), control.BrowseQuery{Search: ".", Offset: 70, Limit: 1})
	if want := "Project 0/IMG_280.jpg"; err != nil || page.Total != n || page.Rows[0].Entry.Path != want {
		t.Errorf("got %+v, %v; want %s of %d files", page, err, want, n)
	}
}

// BenchmarkSearch searches 100,000 files, and fails if that takes more than 200 ms.
func BenchmarkSearch(b *testing.B) {
	for _, test := range []struct {
		name, search string
		dirs, want   int
	}{
		{"one", "resume 77777", 999, 1},
		{"quarter", "resume", 999, 25_000},
		{"all", ".", 999, 100_000},
		{"all in one directory", ".", 1, 100_000},
	} {
		b.Run(test.name, func(b *testing.B) {
			files := browser(many(100_000, test.dirs)...)
			for b.Loop() {
				page, err := files.Browse(b.Context(), control.BrowseQuery{Search: test.search, Limit: 50})
				if err != nil || page.Total != test.want {
					b.Fatalf("got %d files, %v; want %d", page.Total, err, test.want)
				}
			}
			if each := b.Elapsed() / time.Duration(b.N); each > 200*time.Millisecond {
				b.Errorf("a search takes %v, want at most 200 ms", each)
			}
		})
	}
}
