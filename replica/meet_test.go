package replica

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"strings"
	"testing"
	"time"

	"resonate/folder"
	"resonate/internal/level"
	"resonate/members"
	"resonate/merkle"
	"resonate/syncproto"
)

func TestTwoFoldersMeet(t *testing.T) {
	filled := tree{"a.txt": "alpha", "d/b.txt": "beta", "d/e/c.txt": "", "empty/": "", "link": "-> d/b.txt", "dangling": "-> nowhere"}
	for _, row := range []struct {
		name       string
		a, b, want tree
	}{
		{"both empty", tree{}, tree{}, tree{}},
		{"one filled", filled, tree{}, filled},
		{"the other filled", tree{}, filled, filled},
		{"both filled alike", filled, filled, filled},
		{"both filled, disjoint", tree{"x/1": "one"}, tree{"x/2": "two", "y": "three"}, tree{"x/1": "one", "x/2": "two", "y": "three"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", row.a), startNode(t, "b", row.b)
			connect(a, b)
			until(t, "connected", func() bool { return len(a.status().Peers) == 1 && len(b.status().Peers) == 1 })
			holds(t, row.want, a, b)
			if fa, fb := a.status().Folder, b.status().Folder; fa.ID != fb.ID || !fa.Shared || !fb.Shared {
				t.Errorf("folder IDs: got %+v and %+v, want one that is shared", fa, fb)
			}
			a.write("later", "afterwards")
			b.write("later too", "as well")
			want := tree{"later": "afterwards", "later too": "as well"}
			for p, c := range row.want {
				want[p] = c
			}
			holds(t, want, a, b)
		})
	}
}

func TestEqualFilesAreNotTransferred(t *testing.T) {
	t.Parallel()
	big := strings.Repeat("the same on both sides ", 1<<16)
	a := startNode(t, "a", tree{"big": big, "small": "s"})
	b := startNode(t, "b", tree{"big": big, "small": "s"})
	w := connect(a, b)
	holds(t, tree{"big": big, "small": "s"}, a, b)
	eventually(t, "in sync", func() string {
		if s := a.status(); s.State != "in sync" {
			return s.State
		}
		return ""
	})
	if n := w.blocks.Load(); n != 0 {
		t.Errorf("bytes of blocks: got %d, want none", n)
	}
	if s := a.status(); s.BytesSent > 64<<10 {
		t.Errorf("bytes sent by a: got %d, want less than a file", s.BytesSent)
	}
}

func TestDifferingFilesAreKeptBoth(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", tree{"f.txt": "from a", "same": "same", "d/g": "a's"})
	b := startNode(t, "b", tree{"f.txt": "from b", "same": "same", "d/g": "b's"})
	connect(a, b)
	eventually(t, "two copies", func() string { return wantCopies(2, a, b) })
	tr := sameFolders(t, a, b)
	if got := len(tr); got != 5 {
		t.Errorf("files: got %d, want 5: %v", got, tr)
	}
	for _, content := range []string{"from a", "from b", "a's", "b's"} {
		if !hasContent(tr, content) {
			t.Errorf("%q is lost: %v", content, tr)
		}
	}
}

func wantCopies(n int, nodes ...*node) string {
	for _, o := range nodes {
		if got := o.tree().copies(); len(got) != n {
			return fmt.Sprintf("%s has %d conflict copies, want %d: %v", o.name, len(got), n, got)
		}
	}
	return ""
}

func hasContent(tr tree, content string) bool {
	for _, c := range tr {
		if c == content {
			return true
		}
	}
	return false
}

func TestChains(t *testing.T) {
	t.Parallel()
	for length := 3; length <= 4; length++ {
		t.Run(fmt.Sprint(length), func(t *testing.T) {
			t.Parallel()
			want := tree{}
			var nodes []*node
			for i := range length {
				p, c := fmt.Sprintf("from-%d", i), fmt.Sprintf("content %d", i)
				want[p] = c
				nodes = append(nodes, newNode(t, fmt.Sprintf("n%d", i), tree{p: c}))
			}
			for i, n := range nodes {
				n.start()
				if i > 0 {
					connect(nodes[i-1], n)
				}
			}
			holds(t, want, nodes...)
			for _, n := range nodes[1:] {
				if got, want := n.status().Folder.ID, nodes[0].status().Folder.ID; got != want {
					t.Errorf("folder ID of %s: got %s, want %s", n.name, got, want)
				}
			}
			nodes[0].write("from-0", "changed at one end")
			want["from-0"] = "changed at one end"
			nodes[length-1].remove(fmt.Sprintf("from-%d", length-1))
			delete(want, fmt.Sprintf("from-%d", length-1))
			holds(t, want, nodes...)
		})
	}
}

func TestCutInTheMiddleOfATransfer(t *testing.T) {
	t.Parallel()
	big := noise(1, 6<<20)
	a, b := startNode(t, "a", tree{"x": "1", "y": "1"}), startNode(t, "b", nil)
	w := newWire(a, b)
	w.restore()
	holds(t, tree{"x": "1", "y": "1"}, a, b)
	w.cutAfter(1<<20, func() { a.write("big", big) })
	if b.tree()["big"] == big { // it may have the beginning, if the writer has rested
		t.Fatal("b has the file already: the cut was not in the middle")
	}
	a.write("x", "2 by a")
	b.write("y", "2 by b")
	b.write("new", "by b")
	settled(t, a)
	settled(t, b)
	w.restore()
	holds(t, tree{"x": "2 by a", "y": "2 by b", "new": "by b", "big": big}, a, b)
	eventually(t, "no temporary files", func() string { return leftovers(a, b) })
}

// leftovers names temporary files that lie about.
func leftovers(nodes ...*node) string {
	for _, n := range nodes {
		for p := range readTree(n.t, n.path(folder.TmpDir)) {
			return n.name + ": " + p
		}
	}
	return ""
}

// TestMeetsWithManyMembers has two nodes meet in a cluster of which there is more to tell than a first message may
// hold: who has seen what.
func TestMeetsWithManyMembers(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"a": "a"}), startNode(t, "b", tree{"b": "b"})
	const many = 60
	a.inLoop(func(r *Replica) {
		var all merkle.Vector
		for i := range many {
			key := members.New(ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(i + 1)}, ed25519.SeedSize))).Key()
			if _, err := r.Members().Admit(key, "", time.Now()); err != nil {
				t.Error(err)
			}
			all = all.With(merkle.NodeID(key.ID()), merkle.Stamp(time.Now().UnixMicro()))
		}
		for _, c := range all {
			r.members[c.Node] = all
		}
	})
	connect(a, b)
	holds(t, tree{"a": "a", "b": "b"}, a, b)
	eventually(t, "b knows what all have seen", func() string {
		var know int
		b.inLoop(func(r *Replica) {
			for _, seen := range r.members {
				if len(seen) >= many {
					know++
				}
			}
		})
		if know < many {
			return fmt.Sprintf("of %d members it knows that", know)
		}
		return ""
	})
}

// TestMeetsWhereManyHaveWritten has two nodes meet after so many others have written that a hello has no room for what
// one node has seen, or a root for what all have.
func TestMeetsWhereManyHaveWritten(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	for _, row := range []struct {
		name             string
		authors, members int
	}{{"over the years", 1500, 2}, {"and still do", 450, 450}} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", tree{"a": "a"}), startNode(t, "b", tree{"b": "b"})
			var all merkle.Vector
			for i := range row.authors {
				all = append(all, merkle.Component{Node: merkle.NodeID{1, byte(i >> 8), byte(i)}, Stamp: merkle.Stamp(time.Now().UnixMicro())})
			}
			a.inLoop(func(r *Replica) {
				r.catalog.AddSeen(all)
				r.catalog.SetHorizon(all)
				for _, c := range all[:row.members] {
					r.members[c.Node] = all
				}
			})
			connect(a, b)
			holds(t, tree{"a": "a", "b": "b"}, a, b)
			eventually(t, "b knows what a has seen", func() (missing string) {
				b.inLoop(func(r *Replica) {
					if !r.catalog.Seen().Covers(all) || !r.catalog.Horizon().Covers(all) {
						missing = "it does not"
					}
				})
				return missing
			})
			b.write("b", "later")
			holds(t, tree{"a": "a", "b": "later"}, a, b)
			if n := strings.Count(b.log.String(), "msg=connected"); n != 1 {
				t.Errorf("there were %d sessions, want one that lasts", n)
			}
		})
	}
}

// TestAgreedSinceTheHello has a file agreed on between the hello to a peer and the session, by a node that does not
// come to rest: the peer hears of it.
func TestAgreedSinceTheHello(t *testing.T) {
	n := startNode(t, "a", tree{"f": "base"})
	until(t, "f is agreed", func() bool { return n.entry("f") != nil })
	l := newLiar(n, 1)
	timer := time.AfterFunc(patience, func() { l.conn.Close() })
	defer timer.Stop()
	h := l.hello()
	l.send(h)
	n.write("g", "since then")
	until(t, "g is agreed", func() bool { return n.entry("g") != nil })
	n.inLoop(func(r *Replica) { r.scanned = false })
	l.send(&syncproto.Accept{Folder: h.Folder})
	if root := next[*syncproto.Root](l); root.State == h.Root {
		t.Error("the root that was told is that of the hello")
	}
	n.inLoop(func(r *Replica) { r.scanned = true })
}

// TestAskedThoughItAcknowledgesNothing has a peer that cannot take what it is told tell another root: it is asked what
// it has, since that may be of before the session.
func TestAskedThoughItAcknowledgesNothing(t *testing.T) {
	n := startNode(t, "a", tree{"f": "base"})
	until(t, "f is agreed", func() bool { return n.entry("f") != nil })
	l := newLiar(n, 1)
	timer := time.AfterFunc(patience, func() { l.conn.Close() })
	defer timer.Stop()
	l.meet()
	l.isMet()
	n.write("g", "told")
	next[*syncproto.Announcements](l)
	n.inLoop(func(r *Replica) { r.peers[l.id].Compared = false })
	l.send(&syncproto.Root{State: merkle.Hash{1}})
	next[*syncproto.AskLevels](l)
}
