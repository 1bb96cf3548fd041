package replica

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/test/level"
	"resonate/locking"
)

// hardLink makes another name for a file, as a user does.
func (n *node) hardLink(p, q string) {
	n.t.Helper()
	if err := os.Link(n.path(p), n.path(q)); err != nil {
		skip(n.t, "no hard links: %v", err)
	}
}

// identities tells which paths of a folder are one file: "a=b c".
func (n *node) identities() string {
	names := map[uint64][]string{}
	for p := range n.tree() {
		if info, err := os.Lstat(n.path(p)); err == nil && info.Mode().IsRegular() {
			if inode, err := inodeAt(n.path(p)); err == nil {
				names[inode] = append(names[inode], p)
			}
		}
	}
	var out []string
	for _, list := range names {
		slices.Sort(list)
		out = append(out, strings.Join(list, "="))
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}

// identical waits until all folders have the wanted identities and hold the same.
func identical(t testing.TB, want string, nodes ...*node) {
	t.Helper()
	for _, n := range nodes {
		settled(t, n)
	}
	sameFolders(t, nodes...)
	eventually(t, "the wanted links", func() string {
		for _, n := range nodes {
			if got := n.identities(); got != want {
				return fmt.Sprintf("%s has %s, want %s", n.name, got, want)
			}
		}
		return ""
	})
	sameFolders(t, nodes...)
}

// The node has just made a temporary link that it does not need, and a user removes all other names of the file. Only
// that link has the content now.
func TestUnneededLinkWithTheLastCopyIsKept(t *testing.T) {
	t.Parallel()
	for _, gone := range []bool{false, true} {
		n := newNode(t, "a", tree{"f": "linked"})
		n.hardLink("f", "g")
		n.start()
		settled(t, n)
		n.inLoop(func(r *Replica) {
			in := &incoming{path: "h", theirs: r.tree.Get("f")}
			if linked, err := r.applier.linkWith(&in.content, in.path, in.theirs, "f"); !linked || err != nil {
				t.Fatalf("linked %v, %v", linked, err)
			}
			if gone {
				n.remove("f")
				n.remove("g")
			}
			r.backlog.discardContent(in)
		})
		if got := len(n.history()["h"]) > 0; got != gone {
			t.Errorf("names gone: %v; in the history: %v", gone, got)
		}
		eventually(t, "no temporary files", func() string { return leftovers(n) })
	}
}

// As in the previous test, but the node is killed before it removes the temporary link.
func TestUnneededLinkWithTheLastCopyIsKeptAfterAKill(t *testing.T) {
	for _, gone := range []bool{false, true} {
		n := startNode(t, "a", tree{"f": "linked"})
		settled(t, n)
		n.inLoop(func(r *Replica) {
			in := &incoming{path: "h", theirs: r.tree.Get("f")}
			if linked, err := r.applier.linkWith(&in.content, in.path, in.theirs, "f"); !linked || err != nil {
				t.Fatalf("linked %v, %v", linked, err)
			}
			n.dead.Store(true)
		})
		n.kill()
		if gone {
			n.remove("f")
		}
		n.start()
		settled(t, n)
		if got := len(n.history()) > 0; got != gone {
			t.Errorf("name gone: %v; in the history: %v", gone, got)
		}
		eventually(t, "no temporary files", func() string { return leftovers(n) })
	}
}

// The first name of a file waits for a lock to get its link ID. A user writes through that name, and removes it.
func TestWriteThroughAWaitingNameReachesItsLink(t *testing.T) {
	n := startNode(t, "a", tree{"f": "base"})
	until(t, "f is agreed", func() bool { return n.entry("f") != nil })
	id := locking.RequestID{1}
	n.replica().HoldBatch(id, locking.Scope{Kind: locking.OnePath, Path: "f"})
	n.hardLink("f", "g")
	until(t, "g is agreed", func() bool { e := n.entry("g"); return e != nil && !e.Link.IsZero() })
	if !n.entry("f").Link.IsZero() {
		t.Fatal("f does not wait")
	}
	n.write("f", "changed through f")
	n.remove("f")
	until(t, "g has changed", func() bool { return n.entry("g").Size == int64(len("changed through f")) })
}

// No state of a file with several names may remain after it is gone.
func TestLinksAreForgotten(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	a, b := startNode(t, "a", tree{"stays": "s"}), startNode(t, "b", nil)
	connect(a, b)
	for i := range 5 {
		a.write("f", fmt.Sprint(i))
		a.hardLink("f", "g")
		holds(t, tree{"stays": "s", "f": fmt.Sprint(i), "g": fmt.Sprint(i)}, a, b)
		a.remove("f")
		a.remove("g")
		holds(t, tree{"stays": "s"}, a, b)
	}
	for _, n := range []*node{a, b} {
		n.inLoop(func(r *Replica) {
			if len(r.links.Synced)+len(r.links.Incoming) > 0 {
				t.Errorf("%s still knows %d files with several names, and %d to come", n.name, len(r.links.Synced), len(r.links.Incoming))
			}
		})
	}
}

// TestFileReplacesALinkWithAKeptName replaces a hard link by a new file with the same content, as the next dotlock
// does. On the peer, the link's other name is in the history.
func TestFileReplacesALinkWithAKeptName(t *testing.T) {
	t.Parallel()
	a, b := newNode(t, "a", tree{"lock": "mine"}), startNode(t, "b", nil)
	a.hardLink("lock", "own")
	a.start()
	w := connect(a, b)
	holds(t, tree{"lock": "mine", "own": "mine"}, a, b)
	a.remove("own")
	holds(t, tree{"lock": "mine"}, a, b)
	w.cut()
	a.remove("lock")
	settled(t, a)
	a.write("lock", "mine")
	settled(t, a)
	w.restore()
	settled(t, a, b)
	b.inLoop(func(r *Replica) { r.scanner.scanPath("lock", changecheck.ByEvent) })
	settled(t, a, b)
	if strings.Contains(b.log.String(), "msg=published") {
		t.Error("b has published a change that nobody has made")
	}
}
