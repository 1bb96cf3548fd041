package replica

import (
	"fmt"
	"syscall"
	"testing"
	"time"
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
		{"other metadata", func(c *node) { c.chmod("x", 0o600) }, 0},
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
			b.inLoop(func(r *Replica) { r.scans++ }) // the scan that follows is late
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
				r.scans--
				r.startScan("", false)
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
	t.Parallel()
	for _, row := range []struct {
		name string
		atA  func(a *node)
		want tree
	}{
		{"another content", func(a *node) { a.write("x", "3") }, tree{"x": "3", "f": "f"}},
		{"other metadata", func(a *node) { a.chmod("x", 0o600) }, tree{"x": "2", "f": "f"}},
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

// TestConflictByWayOfWhoLacksIt has two nodes change a file at once, of which both hear by way of a third that does not
// have it on its disk, and then from each other: what one of them wrote is kept beside what the other did.
func TestConflictByWayOfWhoLacksIt(t *testing.T) {
	t.Parallel()
	const name = "x:y"
	ignores := func(b *node) {
		b.start()
		if _, err := b.replica().Ignore(b.t.Context(), []string{name}); err != nil {
			b.t.Fatal(err)
		}
	}
	refuses := func(b *node) { // a disk that has no such names
		b.on("shelf.probe", func() error { return syscall.EINVAL })
		b.start()
	}
	for _, row := range []struct {
		name        string
		begin       func(b *node)
		first, last string
	}{
		{"ignored, the winner last", ignores, "a", "c"}, {"ignored, the winner first", ignores, "c", "a"},
		{"shelved, the winner last", refuses, "a", "c"}, {"shelved, the winner first", refuses, "c", "a"},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			base := tree{name: "1", "f": "f"}
			nodes := map[string]*node{"a": startNode(t, "a", base), "c": startNode(t, "c", nil)}
			a, b, c := nodes["a"], newNode(t, "b", nil), nodes["c"]
			row.begin(b)
			w := connect(a, c)
			holds(t, base, a, c)
			w.cut()
			a.write(name, "of a")
			a.age(name, time.Now().Add(-time.Hour))
			c.write(name, "of c")
			settled(t, a)
			settled(t, c)
			connect(nodes[row.first], b)
			until(t, "b has heard of one", func() bool { return b.entry(name).Live() })
			connect(nodes[row.last], b)
			until(t, "b has told what it made of the two", func() (told bool) {
				b.inLoop(func(r *Replica) {
					p := r.peers[c.replica().Node()]
					told = len(r.peers) == 2 && r.paths.count(inbound) == 0 && r.tree.Get(name).Content == file("of c").Content &&
						p != nil && !p.Comparing() && p.Queued() == 0
				})
				return told
			})
			until(t, "a has heard of it", func() (has bool) {
				a.inLoop(func(r *Replica) {
					has = len(r.at(name).incoming) > 0 || r.tree.Get(name).Content == file("of c").Content
				})
				return has
			})
			w.restore()
			eventually(t, "both are kept", func() string {
				for _, n := range []*node{a, c} {
					tr := n.tree()
					if copies := tr.copies(); tr[name] != "of c" || len(copies) != 1 || tr[copies[0]] != "of a" {
						return fmt.Sprintf("%s has %v", n.name, tr)
					}
				}
				return ""
			})
		})
	}
}
