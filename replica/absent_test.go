package replica

import (
	"testing"
	"time"

	"resonate/internal/testkit/level"
)

// TestVersionsMeetBeforeTheContentIsHere receives a version that loses to the synced one. The content of the synced
// version is not on disk yet, because the path was ignored until now.
func TestVersionsMeetBeforeTheContentIsHere(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name   string
		atC    func(c *node)
		copies int
	}{
		{"other metadata", func(c *node) { c.changeMetadata("x") }, 0},
		{"another content", func(c *node) { c.write("x", "of c"); c.age("x", time.Now().Add(-time.Hour)) }, 1},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			base := tree{"x": "1", "f": "f"}
			a, b, c := startNode(t, "a", base), startNode(t, "b", nil), startNode(t, "c", nil)
			if _, err := b.replica().Ignore(t.Context(), []string{"/x"}); err != nil {
				t.Fatal(err)
			}
			connect(a, b)
			w := connect(a, c)
			holds(t, base, a, c)
			w.cut()
			a.write("x", "2 of a")
			until(t, "b has heard of a's change", func() bool {
				e := b.entry("x")
				return e.Live() && e.Content == file("2 of a").Content
			})
			row.atC(c)
			settled(t, c)
			b.inLoop(func(r *Replica) { r.scanner.scans++ }) // the scan that follows is late
			if _, err := b.replica().Unignore(t.Context(), []string{"/x"}); err != nil {
				t.Fatal(err)
			}
			connect(b, c)
			until(t, "b has met c's change", func() (met bool) {
				b.inLoop(func(r *Replica) {
					met = r.tree.Get("x").Version.Vector.Of(c.replica().Node()) > 0 || len(r.at("x").incoming) > 0 && r.at("x").incoming[0].tries > 0
				})
				return met
			})
			b.inLoop(func(r *Replica) {
				r.scanner.scans--
				r.scanner.startScan("", false)
			})
			tr := sameFolders(t, a, b, c)
			if copies := tr.copies(); tr["x"] != "2 of a" || len(copies) != row.copies {
				t.Errorf("got %v, want a's change, and %d copies", tr, row.copies)
			}
		})
	}
}

// TestPeersChangeWhatIsNotIgnoredAnyMore has a peer change a file once more while the newer version of it is fetched
// that came while it was ignored.
func TestPeersChangeWhatIsNotIgnoredAnyMore(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	for _, row := range []struct {
		name string
		atA  func(a *node)
		want tree
	}{
		{"another content", func(a *node) { a.write("x", "3") }, tree{"x": "3", "f": "f"}},
		{"other metadata", func(a *node) { a.changeMetadata("x") }, tree{"x": "2", "f": "f"}},
		{"deleted", func(a *node) { a.remove("x") }, tree{"f": "f"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			base := tree{"x": "1", "f": "f"}
			a, b := startNode(t, "a", base), startNode(t, "b", nil)
			connect(a, b)
			holds(t, base, a, b)
			if _, err := b.replica().Ignore(t.Context(), []string{"/x"}); err != nil {
				t.Fatal(err)
			}
			b.marked("x", true)
			a.write("x", "2")
			until(t, "b has heard of the change", func() bool { return b.entry("x").Content == file("2").Content })
			goOn := make(chan struct{})
			fetched := b.once("fetch.complete", func() { <-goOn })
			if _, err := b.replica().Unignore(t.Context(), []string{"/x"}); err != nil {
				t.Fatal(err)
			}
			until(t, "b has all of it", fetched)
			row.atA(a)
			until(t, "b has heard of the next change", func() (has bool) {
				b.inLoop(func(r *Replica) { has = len(r.at("x").incoming) == 2 && r.at("x").incoming[0].underWay() })
				return has
			})
			close(goOn)
			holds(t, row.want, a, b)
		})
	}
}
