package splitrenames

import (
	"fmt"
	"strings"
	"testing"

	"resonate/internal/reconcile"
	"resonate/internal/test/fixture"
	"resonate/merkle"
)

func TestNoticesInAnyOrder(t *testing.T) {
	peer := merkle.NodeID{2}
	at := func(stamp merkle.Stamp) merkle.Vector { return merkle.Vector{{Node: peer, Stamp: stamp}} }
	returned, kept := notice{path: "f", version: at(5)}, notice{path: "f", version: at(5), kept: true}
	again := notice{path: "f", version: at(7)}
	for name, row := range map[string]struct {
		notices []notice
		listed  int
	}{
		"twice":             {[]notice{returned, returned}, 1},
		"kept":              {[]notice{returned, kept}, 0},
		"kept first":        {[]notice{kept, returned}, 0},
		"returned again":    {[]notice{kept, again}, 1},
		"kept earlier":      {[]notice{again, kept}, 1},
		"ahead of its file": {[]notice{{path: "f", version: at(10)}}, 0},
		"without a version": {[]notice{{path: "f"}}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			f := fixture.New(t)
			f.Do(func() { f.Catalog.PutEntry("f", fixture.File("content", peer, 9)) })
			l := New(Config{State: f.Folder.State, Notes: new(reconcile.MoveNotes), Catalog: f.Catalog, Log: f.Log})
			for i, n := range row.notices {
				by := reconcile.Author{Node: peer, Stamp: merkle.Stamp(20 + i)}
				e, err := n.entry(by)
				if err != nil {
					t.Fatal(err)
				}
				l.Entering(reconcile.NotePath(by), e)
			}
			l.Check()
			restarted := New(l.Config)
			if err := restarted.Load(); err != nil {
				t.Fatal(err)
			}
			if before, after := l.Below(""), restarted.Below(""); len(before) != row.listed || len(after) != row.listed {
				t.Errorf("got %v, and %v after a restart; want %d splits", before, after, row.listed)
			}
		})
	}
}

// The splits at a path are those of the whole list, and the others cost nothing.
func TestSplitsBelowAPath(t *testing.T) {
	f, peer := fixture.New(t), merkle.NodeID{2}
	l := New(Config{State: f.Folder.State, Notes: new(reconcile.MoveNotes), Catalog: f.Catalog, Log: f.Log})
	file := fixture.File("content", peer, 9)
	returned := func(path string, e *merkle.Entry) {
		f.Do(func() { f.Catalog.PutEntry(path, e) })
		l.returned[path] = notice{path: path, version: e.Version.Vector}
	}
	returned("d", &merkle.Entry{Kind: merkle.Dir, Version: file.Version})
	returned("d/f", file)
	returned("e/f", file)
	for top, want := range map[string]string{"": "d e/f", "d": "d", "d/f": "", "e": "e/f", "e/f": "e/f", "e/g": ""} {
		var got []string
		for _, s := range l.Below(top) {
			got = append(got, s.Old)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("below %q: got %q, want %q", top, got, want)
		}
	}
	cost := func() float64 { return testing.AllocsPerRun(10, func() { l.Below("e/f") }) }
	few := cost()
	for i := range 1000 {
		returned(fmt.Sprint("e/", i), file)
	}
	if many := cost(); many > few {
		t.Errorf("got %v allocations beside 1,000 other splits, and %v before", many, few)
	}
}
