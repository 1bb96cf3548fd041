package replica

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"strings"
	"testing"
	"time"

	"resonate/internal/folder"
	"resonate/internal/network/members"
	"resonate/internal/test/level"
	"resonate/merkle"
	"resonate/syncproto"
)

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

// leftovers names temporary files that lie about.
func leftovers(nodes ...*node) string {
	for _, n := range nodes {
		for p := range readTree(n.t, n.path(folder.TmpDir)) {
			return n.name + ": " + p
		}
	}
	return ""
}

// TestNodesConnectAlthoughTheMembersExceedTheHello has two nodes meet in a cluster of which there is more to tell than
// a first message may hold: who has seen what.
func TestNodesConnectAlthoughTheMembersExceedTheHello(t *testing.T) {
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

// TestNodesConnectAlthoughTheirVectorsExceedTheHello has two nodes meet after so many others have written that a hello
// has no room for what one node has seen, or a root for what all have.
func TestNodesConnectAlthoughTheirVectorsExceedTheHello(t *testing.T) {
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

// TestPeerHearsOfAFileSyncedDuringTheHandshake has a file synced between the hello to a peer and the session, by a node
// that does not come to rest: the peer hears of it.
func TestPeerHearsOfAFileSyncedDuringTheHandshake(t *testing.T) {
	n := startNode(t, "a", tree{"f": "base"})
	until(t, "f is agreed", func() bool { return n.entry("f") != nil })
	l := newLiar(n, 1)
	timer := time.AfterFunc(maxWait, func() { l.conn.Close() })
	defer timer.Stop()
	h := l.hello()
	l.send(h)
	n.write("g", "since then")
	until(t, "g is agreed", func() bool { return n.entry("g") != nil })
	n.inLoop(func(r *Replica) { r.catalog.SetScanned(false) })
	l.send(&syncproto.Accept{Folder: h.Folder})
	if root := next[*syncproto.Root](l); root.State == h.Root {
		t.Error("the root that was reported is that of the hello")
	}
	n.inLoop(func(r *Replica) { r.catalog.SetScanned(true) })
}

// TestPeerIsComparedAlthoughItAcknowledgesNothing has a peer that cannot take what it is reported tell another root: it
// is asked what it has, since that may be of before the session.
func TestPeerIsComparedAlthoughItAcknowledgesNothing(t *testing.T) {
	n := startNode(t, "a", tree{"f": "base"})
	until(t, "f is agreed", func() bool { return n.entry("f") != nil })
	l := newLiar(n, 1)
	timer := time.AfterFunc(maxWait, func() { l.conn.Close() })
	defer timer.Stop()
	l.meet()
	l.isMet()
	n.write("g", "reported")
	next[*syncproto.Announcements](l)
	n.inLoop(func(r *Replica) { r.peers[l.id].Compared = false })
	l.send(&syncproto.Root{State: merkle.Hash{1}})
	next[*syncproto.AskLevels](l)
}

// TestEqualRootsEndAComparison has a peer's root cross the first request of a comparison. The node then drops the
// tombstones that both have, and must not ask for them again.
func TestEqualRootsEndAComparison(t *testing.T) {
	t.Parallel()
	n := startNode(t, "a", nil)
	settled(t, n)
	l := newLiar(n, 1)
	timer := time.AfterFunc(maxWait, func() { l.conn.Close() })
	defer timer.Stop()
	l.meet()
	deleted, theirs := l.entry(merkle.Attributes{Kind: merkle.Tombstone}), new(merkle.Tree)
	theirs.Put("old/f", deleted)
	l.tells(syncproto.Announcement{Path: "old/f", Entry: deleted})
	ask := next[*syncproto.AskLevels](l) // the peer's root is overdue
	l.send(&syncproto.Root{State: theirs.Root().State, Members: []syncproto.Known{{Node: l.id, Seen: deleted.Version.Vector}}})
	until(t, "the tombstone is dropped", func() bool {
		n.inLoop(func(r *Replica) { r.sessions.AdvanceHorizon() })
		return n.entry("old/f") == nil
	})
	l.send(syncproto.Answer(theirs, ask)[0])
	for {
		m, err := l.conn.Receive()
		if err != nil {
			t.Fatal(err)
		}
		switch m.(type) {
		case *syncproto.AskSubtrees, *syncproto.AskEntries:
			t.Fatalf("the node asks for %+v", m)
		case *syncproto.Root:
			return
		}
	}
}

// TestUnchangedPeerIsNotComparedAgain has a peer return with the root that both have had. Its answers still show a
// difference. The first comparison skips it, and the second finds it.
func TestUnchangedPeerIsNotComparedAgain(t *testing.T) {
	t.Parallel()
	n := startNode(t, "a", tree{"d/f": "base"})
	until(t, "f is agreed", func() bool { return n.entry("d/f") != nil })
	settled(t, n)
	common, l := n.state(), newLiar(n, 1)
	l.meet()
	l.send(&syncproto.Root{State: common})
	until(t, "the roots are equal", func() (equal bool) {
		n.inLoop(func(r *Replica) { equal = r.peers[l.id] != nil && r.peers[l.id].WasEqual })
		return equal
	})
	l.conn.Close()
	<-l.done
	n.write("d/f", "edited")
	until(t, "the edit is published", func() bool { return n.state() != common })

	l = newLiar(n, 1)
	timer := time.AfterFunc(maxWait, func() { l.conn.Close() })
	defer timer.Stop()
	h, theirs := l.hello(), new(merkle.Tree)
	h.Root = common
	l.send(h)
	l.send(&syncproto.Accept{Folder: h.Folder})
	theirs.Put("d/g", l.entry(file("theirs")))
	for _, want := range []string{"", "", "d"} {
		ask := next[*syncproto.AskLevels](l)
		if got := ask.Places[0].Dir; got != want {
			t.Fatalf("the node asks for the level of %q, want %q", got, want)
		}
		l.send(syncproto.Answer(theirs, ask)[0])
	}
}
