package replica

import (
	"path/filepath"
	"testing"
	"time"

	"resonate/internal/network/members"
	"resonate/merkle"
)

// forgotten waits until no node has a tombstone any more, and their roots are equal.
func forgotten(t testing.TB, p string, nodes ...*node) {
	t.Helper()
	eventually(t, "the tombstone is dropped everywhere", func() string {
		for _, n := range nodes {
			if n.entry(p) != nil {
				return n.name + " still has it"
			}
		}
		return ""
	})
	sameFolders(t, nodes...)
}

// A tombstone is dropped while a witness is away, and the witness's empty tree deletes nothing.
func TestWitnessDoesNotDelayDroppingTombstones(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "f", "h": "h"}), startNode(t, "b", nil)
	connect(a, b)
	holds(t, a.tree(), a, b)
	w := newNode(t, "w", nil)
	w.o.Witness = true
	w.start()
	err := w.replica().ChangeMembers(t.Context(), func(set *members.Set) error {
		_, err := set.Profile("w", nil, true, time.Now())
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	wires := []*wire{connect(a, w), connect(b, w)}
	reported := func() string {
		for _, n := range []*node{a, b} {
			if m, _ := n.replica().Members().Member(members.ID(w.replica().Node())); !m.Witness {
				return n.name + " does not know the witness"
			}
		}
		return ""
	}
	eventually(t, "the witness is known", reported)
	for _, w := range wires {
		w.cut()
	}
	a.remove("f")
	holds(t, tree{"h": "h"}, a, b)
	forgotten(t, "f", a, b)
	for _, w := range wires {
		w.restore()
	}
	b.write("g", "g")
	holds(t, tree{"h": "h", "g": "g"}, a, b)
	if err := a.replica().Wait(t.Context(), ""); err != nil {
		t.Error(err)
	}
	if got := w.tree(); len(got) > 0 {
		t.Errorf("the witness has %v, want nothing", got)
	}
}

// A node loses a version that it wrote, and that its peer has. Before they meet again it changes another file, so its
// stamps are above that of the lost version.
func TestVersionThatANodeHasLostIsNoDeletion(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name string
		lose func(a *node, backup string)
	}{
		{"restored from a backup", func(a *node, backup string) { copyState(a.t, backup, a.o.StateHome) }},
		{"a damaged index", func(a *node, _ string) { a.corruptIndex("d", "f") }},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", tree{"stays": "s"}), startNode(t, "b", nil)
			w := connect(a, b)
			holds(t, tree{"stays": "s"}, a, b)
			w.cut()
			if err := a.end(); err != nil {
				t.Fatal(err)
			}
			backup := filepath.Join(t.TempDir(), "backup")
			copyState(t, a.o.StateHome, backup)
			a.start()
			w.restore()
			a.write("f", "f")
			a.write("d/g", "g")
			want := tree{"stays": "s", "f": "f", "d/g": "g"}
			holds(t, want, a, b)
			stamp := max(a.entry("f").Version.Stamp, a.entry("d/g").Version.Stamp)
			until(t, "everybody is known to have seen it", func() (seen bool) {
				b.inLoop(func(r *Replica) { seen = r.catalog.Horizon().Of(a.replica().Node()) >= stamp })
				return seen
			})
			w.cut()
			if err := a.end(); err != nil {
				t.Fatal(err)
			}
			row.lose(a, backup)
			a.remove("f")
			a.remove("d")
			a.start()
			a.write("later", "l")
			until(t, "the change is agreed", func() bool { return a.entry("later") != nil })
			w.restore()
			want["later"] = "l"
			holds(t, want, a, b)
		})
	}
}

// A node is restored to a state in which it knew no other. It makes a change before it meets its peer again.
func TestBackupFromBeforeTheFirstPeerDeletesNothing(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"stays": "s"}), startNode(t, "b", nil)
	settled(t, a)
	if err := a.end(); err != nil {
		t.Fatal(err)
	}
	backup := filepath.Join(t.TempDir(), "backup")
	copyState(t, a.o.StateHome, backup)
	a.start()
	w := connect(a, b)
	a.write("f", "f")
	want := tree{"stays": "s", "f": "f"}
	holds(t, want, a, b)
	w.cut()
	if err := a.end(); err != nil {
		t.Fatal(err)
	}
	copyState(t, backup, a.o.StateHome)
	a.remove("f")
	a.start()
	a.write("later", "l")
	until(t, "the change is agreed", func() bool { return a.entry("later") != nil })
	a.inLoop(func(r *Replica) { r.nextMarker = time.Time{} }) // which is also when what is known to all is forgotten
	a.inLoop(func(*Replica) {})
	w.restore()
	want["later"] = "l"
	holds(t, want, a, b)
}

// What a peer is known to have seen may be newer than its last reported root. Only the vector that came with that root
// says what the tree has.
func TestSeenVectorOnlyDescribesTheRootItWasSentWith(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "f"}), startNode(t, "b", nil)
	connect(a, b)
	holds(t, tree{"f": "f"}, a, b)
	newer := merkle.NodeID{7}
	until(t, "b has reported the root that a has, too", func() (reported bool) {
		a.inLoop(func(r *Replica) {
			p := r.peers[b.replica().Node()]
			if reported = r.tree.Root().State == p.Root; !reported {
				return
			}
			r.members[p.ID] = r.members[p.ID].With(newer, 1) // as a third node may tell
			r.sessions.CompareRoots(p)
			if got := r.catalog.Seen().Of(newer); got != 0 {
				t.Errorf("a takes itself to have seen stamp %d of a node that it knows nothing of", got)
			}
		})
		return reported
	})
}
