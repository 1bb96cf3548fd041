package renames

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"resonate/internal/folder/index"
	"resonate/internal/folder/samefile"
	"resonate/merkle"
)

// The times of birth of a file that existed when it was recorded, and of one that has reused its inode.
const bornBefore, recorded, bornAfter = 1e9, 2e9, 3e9

func file(inode uint64, size int64) index.Disk {
	return index.Disk{Kind: merkle.File, Inode: inode, Size: size, CTime: recorded}
}

func dir(inode uint64) index.Disk { return index.Disk{Kind: merkle.Dir, Inode: inode, CTime: recorded} }

func (m *Matcher) rename(from, to string, d index.Disk, route Route) *Pair {
	m.Left(from, d, false)
	p := m.Found(to, samefile.Observation{Disk: d})
	m.SetRoute(p, route)
	return p
}

func TestPairsDoNotDependOnTheOrderOfReports(t *testing.T) {
	left := func(path string, d index.Disk) func(*Matcher) { return func(m *Matcher) { m.Left(path, d, false) } }
	found := func(path string, d index.Disk, born int64) func(*Matcher) {
		return func(m *Matcher) { m.Found(path, samefile.Observation{Disk: d, Born: born}) }
	}
	reports := []func(*Matcher){
		left("a", file(1, 1)), found("b", file(1, 1), bornBefore), left("b", file(2, 1)), found("a", file(2, 1), bornBefore),
		left("draft", file(3, 1)), found("edited", file(3, 2), bornBefore),
		left("deleted", file(4, 1)), found("reused", file(4, 1), bornAfter),
		left("file", file(5, 0)), found("other kind", dir(5), 0),
		left("dir", dir(6)), found("no birth", dir(6), 0),
		left("linked", file(7, 1)), found("x", file(7, 1), bornBefore), found("y", file(7, 1), bornBefore),
		left("back", file(8, 1)), found("back", file(8, 1), bornBefore), found("new", file(9, 1), bornAfter),
	}
	const want = "b>a a>b draft>edited* dir>no birth? linked>x linked>y "
	for seed := range uint64(200) {
		var m Matcher
		for _, i := range rand.New(rand.NewPCG(seed, 0)).Perm(len(reports)) {
			reports[i](&m)
			m.Pairs() // it caches the list
		}
		got := ""
		for _, p := range m.Pairs() {
			got += p.From + ">" + p.To + map[bool]string{true: "*"}[p.Edited] + map[samefile.Match]string{samefile.Maybe: "?"}[p.Same] + " "
		}
		if got != want {
			t.Fatalf("seed %d: got %q, want %q", seed, got, want)
		}
	}
}

func TestAMoveEndsWithItsPair(t *testing.T) {
	for name, end := range map[string]func(*Matcher){
		"its new name is gone":        func(m *Matcher) { m.Gone("b") },
		"another file has that name":  func(m *Matcher) { m.Found("b", samefile.Observation{Disk: file(2, 0)}) },
		"its old name is published":   func(m *Matcher) { m.Keep(func(string, uint64) bool { return false }) },
		"its old directory has moved": func(m *Matcher) { m.Left("d/a", dir(1), false) },
		"it has moved on":             func(m *Matcher) { m.rename("a", "c", dir(1), AsMove) },
	} {
		var m Matcher
		p := m.rename("a", "b", dir(1), AsMove)
		if again := m.Found("b", samefile.Observation{Disk: dir(1)}); again != p || !m.Covers("a/f") || !m.Covers("b/f") {
			t.Fatal("a move that is found again has lost its route")
		}
		end(&m)
		if p.MayMove() || m.Covers("b") {
			t.Errorf("%s: the move still waits", name)
		}
	}
}

func TestEnclosing(t *testing.T) {
	var m Matcher
	m.rename("a", "x/b", dir(1), AsMove)
	m.rename("c", "d", dir(2), Apart)
	for _, row := range []struct {
		from, to string
		want     bool
	}{
		{"a/f", "x/b/s/g", true},
		{"a", "x/b/s", false},
		{"a/f", "x/f", false},
		{"ab", "x/b/f", false},
		{"c/f", "d/f", false},
	} {
		if got := m.Enclosing(&Pair{From: row.from, To: row.to}) != nil; got != row.want {
			t.Errorf("%s to %s: got %v, want %v", row.from, row.to, got, row.want)
		}
	}
}

func TestInCycle(t *testing.T) {
	var m Matcher
	for i, names := range [][2]string{{"a", "b"}, {"b", "a"}, {"c", "a/c"}, {"x", "y"}, {"y", "z"}} {
		m.rename(names[0], names[1], dir(uint64(i+1)), AsMove)
	}
	var got []string
	for _, p := range m.Moves() {
		if m.InCycle(p) {
			got = append(got, p.From)
		}
	}
	if fmt.Sprint(got) != "[b a]" {
		t.Errorf("got the moves from %v, want those from b and a", got)
	}
}

func TestUnexplained(t *testing.T) {
	var m Matcher
	m.Left("a", file(1, 0), false)
	missed, ok := m.LastUnexplained()
	if !ok || !m.Unexplained(1) {
		t.Fatal("an inode that has just left is explained")
	}
	m.Left("a", file(1, 0), true) // a new file has the name by now
	m.Left("b", file(2, 0), true)
	m.ExplainUpTo(missed)
	if m.Unexplained(1) || !m.Unexplained(2) {
		t.Errorf("unexplained: the earlier inode %v, the later one %v", m.Unexplained(1), m.Unexplained(2))
	}
	m.Explain(2)
	if _, ok := m.LastUnexplained(); ok {
		t.Error("an inode is left unexplained")
	}
}

func TestMayHaveMovedDir(t *testing.T) {
	var m Matcher
	for _, step := range []struct {
		name string
		do   func()
		want bool
	}{
		{"emptied", func() { m.Left("a", file(1, 0), false) }, true},
		{"emptied again", func() { m.Left("a", file(1, 0), false) }, true},
		{"replaced", func() { m.Left("a", file(1, 0), true) }, false},
		{"a directory is replaced", func() { m.Left("d", dir(2), true) }, true},
		{"published", func() { m.Keep(func(string, uint64) bool { return false }) }, false},
	} {
		step.do()
		if m.MayHaveMovedDir() != step.want {
			t.Errorf("%s: got %v", step.name, !step.want)
		}
	}
}
