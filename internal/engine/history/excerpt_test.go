package history

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/folder/audit"
	"resonate/internal/test/level"
	"resonate/merkle"
)

// randomAudit returns a log of writes, deletions and moves among a few names, with contents that recur.
func randomAudit(t *testing.T, random *rand.Rand, records int) (_ *audit.Search, paths []string) {
	paths = []string{"a", "b", "c", "d"}
	for i := range 4 + 16 {
		for _, name := range paths[:4] {
			paths = append(paths, paths[i]+"/"+name)
		}
	}
	log, now := &audit.Log{Dir: t.TempDir(), SegmentSize: 8 << 10}, time.Unix(1e9, 0)
	for range records {
		now = now.Add(time.Duration(random.IntN(4000)) * time.Millisecond)
		r := audit.Record{Kind: audit.Published, Time: now, Path: paths[random.IntN(len(paths))], What: merkle.File}
		other := paths[random.IntN(len(paths))]
		switch n := random.IntN(20); {
		case n < 12:
			r.Content[0] = byte(1 + random.IntN(records/4))
		case n < 16:
			r.What, r.Count = merkle.Tombstone, uint64(random.IntN(2))
		case !pathSetOf(other).covers(r.Path) && !pathSetOf(r.Path).covers(other):
			r.Other = other
		}
		log.Add(r)
	}
	err := errors.Join(log.Flush(), log.Close())
	search, searchErr := log.Search()
	if err := errors.Join(err, searchErr); err != nil {
		t.Fatal(err)
	}
	return search, paths
}

// describe returns all that a restore may ask about the paths at and below top.
func describe(r *renames, top string) string {
	var lines []string
	n, _ := r.find(top)
	n.walk(top, func(path string, n *node) {
		if len(n.states) == 0 {
			return
		}
		line := fmt.Sprintln(path, r.elsewhere(path))
		for _, at := range r.pathHistoryOf(path) {
			s := r.state(at)
			line += fmt.Sprintln(" ", at, s.since.Unix(), s.kind, s.content, s.movedTo(), s.carriedTo, r.current(at))
		}
		lines = append(lines, line)
	})
	slices.Sort(lines)
	return strings.Join(lines, "")
}

func renamesOf(t *testing.T, search *audit.Search, path string) (*renames, *excerpt) {
	e, err := newExcerpt(search, pathSetOf(path))
	e.budget = math.MaxInt
	r, replayErr := e.renames()
	if err := errors.Join(err, replayErr); err != nil {
		t.Fatal(err)
	}
	return r, e
}

func TestExcerptShowsWhatTheWholeAuditDoes(t *testing.T) {
	random := rand.New(rand.NewPCG(uint64(level.Seed(t)), 0))
	for range 30 {
		search, paths := randomAudit(t, random, 20+random.IntN(120))
		whole, _ := renamesOf(t, search, "")
		for range 10 {
			path := paths[random.IntN(len(paths))]
			part, _ := renamesOf(t, search, path)
			if got, want := describe(part, path), describe(whole, path); got != want {
				t.Fatalf("%s: got\n%s\nwant\n%s", path, got, want)
			}
		}
	}
}

func TestExcerptLeavesOutOtherFiles(t *testing.T) {
	for _, shape := range auditShapes {
		read := func(records int) int {
			search, err := withLongAudit(t, strings.Fields(shape.steps), records).Host.SearchAudit()
			if err != nil {
				t.Fatal(err)
			}
			_, e := renamesOf(t, search, "d/lost")
			return math.MaxInt - e.budget
		}
		if few, many := read(10), read(2000); many != few {
			t.Errorf("%s: %d records and paths are read, and %d in a longer audit", shape.name, few, many)
		}
	}
}
