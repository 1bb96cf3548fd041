package node

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"resonate/internal/control"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// lines returns a text of ten lines, of which some are other ones.
func lines(others map[int]string) string {
	var b strings.Builder
	for i := range 10 {
		line := fmt.Sprintf("line %d", i)
		if other, ok := others[i]; ok {
			line = other
		}
		b.WriteString(line + "\n")
	}
	return b.String()
}

// pairOf starts two machines that share files, and waits until they have locks.
func pairOf(t *testing.T, files map[string]string, tune ...func(*Options)) (a, b *testNode) {
	t.Helper()
	a, b = newMachine(t, "a", files, tuned(tune...)), newMachine(t, "b", nil, tuned(tune...))
	b.joins(a)
	allKnow(t, "a b", a, b)
	settled(t, a, b)
	lockable(t, a, b)
	return a, b
}

// keepBases waits until machines have kept what they hold.
func keepBases(t *testing.T, ms ...*testNode) {
	t.Helper()
	eventually(t, "contents are kept", func() string {
		for _, m := range ms {
			if info, err := os.Stat(filepath.Join(m.Replica().State(), "bases", "texts.1")); err != nil || info.Size() < 30 {
				return m.name + " has kept none"
			}
		}
		return ""
	})
}

// kept reports whether the history of m has a content of a path.
func (m *testNode) kept(path, content string) bool {
	m.t.Helper()
	list, err := m.Replica().History(m.t.Context(), path)
	if err != nil {
		m.t.Fatal(err)
	}
	return slices.ContainsFunc(list, func(k control.HistoryVersion) bool {
		b, err := os.ReadFile(filepath.Join(m.dir, k.File))
		return err == nil && string(b) == content
	})
}

// letsOut has m write a content, and waits until it has let that out.
func (m *testNode) letsOut(path, content string) {
	m.t.Helper()
	before := m.synced(path)
	m.write(path, content)
	eventually(m.t, m.name+" lets it out", func() string {
		if m.synced(path).Entry == before.Entry {
			return "it has not yet"
		}
		return ""
	})
}

// whileOpen has m's user write a content in place, over what happens meanwhile elsewhere: the file is open.
func (m *testNode) whileOpen(path, content string, meanwhile func()) {
	m.t.Helper()
	f, err := os.OpenFile(filepath.Join(m.dir, path), os.O_WRONLY, 0)
	if err != nil {
		m.t.Fatal(err)
	}
	defer f.Close()
	meanwhile()
	if _, err := f.WriteAt([]byte(content), 0); err != nil { // first: an empty file, if the node read it, would not merge
		m.t.Fatal(err)
	}
	if err := f.Truncate(int64(len(content))); err != nil {
		m.t.Fatal(err)
	}
}

// TestChangesOfOneTextAreMerged has two machines change different lines of a file at once, both connected and offline.
// The result is one file with both changes, and each original is in a history.
func TestChangesOfOneTextAreMerged(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	base, as, bs := lines(nil), lines(map[int]string{1: "a's"}), lines(map[int]string{8: "b's"})
	both := lines(map[int]string{1: "a's", 8: "b's"})
	for _, row := range []struct {
		name string
		edit func(t *testing.T, a, b *testNode)
	}{
		{"connected", func(_ *testing.T, a, b *testNode) { b.whileOpen("f", bs, func() { a.letsOut("f", as) }) }},
		{"connected, the other way round", func(_ *testing.T, a, b *testNode) { a.whileOpen("f", as, func() { b.letsOut("f", bs) }) }},
		{"one was stopped", func(_ *testing.T, a, b *testNode) {
			b.end()
			b.write("f", bs)
			a.letsOut("f", as)
			b.start()
		}},
		{"the voter was stopped", func(_ *testing.T, a, b *testNode) {
			a.end()
			a.write("f", as)
			b.letsOut("f", bs)
			a.peers = []string{b.address()} // it has another port now
			a.start()
		}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := pairOf(t, map[string]string{"f": base})
			keepBases(t, a, b)
			row.edit(t, a, b)
			for _, m := range []*testNode{a, b} {
				m.comes("f", both)
			}
			settled(t, a, b)
			for _, m := range []*testNode{a, b} {
				if got := m.names(); !slices.Equal(got, []string{"f"}) {
					safety.Errorf(t, "%s has %q", m.name, got)
				}
				if m.synced("f").Token == "0" {
					t.Errorf("%s: what was merged has no token", m.name)
				}
			}
			if !a.kept("f", as) && !b.kept("f", as) || !a.kept("f", bs) && !b.kept("f", bs) {
				safety.Errorf(t, "what one of them has written is in no history")
			}
		})
	}
}
