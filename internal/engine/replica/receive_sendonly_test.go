package replica

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/test/safety"
)

// newSender makes a node that only sends.
func newSender(t testing.TB, name string, tr tree) *node {
	t.Helper()
	n := newNode(t, name, tr)
	n.o.Mode = Send
	return n
}

// untaken returns the paths that a node tells are otherwise at its peers, in order.
func (n *node) untaken() []string {
	n.t.Helper()
	out := []string{}
	for _, u := range n.status().Untaken {
		out = append(out, u.Path)
	}
	slices.Sort(out)
	return out
}

// wantUntaken waits until a node that only sends tells of just these paths, and is in sync anyway.
func (n *node) wantUntaken(want ...string) {
	n.t.Helper()
	eventually(n.t, "what is not taken", func() string {
		if got, state := n.untaken(), n.status().State; !slices.Equal(got, want) || state != "in sync" {
			return fmt.Sprintf("%s is %s and does not take %q, want %q", n.name, state, got, want)
		}
		return ""
	})
}

// messages returns how many messages a node has sent.
func (n *node) messages() uint64 {
	n.t.Helper()
	return n.status().MessagesSent
}

// standStill waits until no message has been sent for a second by any node.
func standStill(t testing.TB, nodes ...*node) {
	t.Helper()
	since, last := time.Now(), uint64(0)
	eventually(t, "silence", func() string {
		sum := uint64(0)
		for _, n := range nodes {
			sum += n.messages()
		}
		if sum != last {
			since, last = time.Now(), sum
		}
		if time.Since(since) < time.Second {
			return fmt.Sprintf("%d messages so far", sum)
		}
		return ""
	})
}

func TestSendOnlyNodeAppliesNothing(t *testing.T) {
	t.Parallel()
	base := tree{"edited": "e", "deleted": "d", "dir/x": "x", "both": "b", "moved/y": "y"}
	a, b := newSender(t, "a", base), startNode(t, "b", tree{"theirs": "t", "new/z": "z"})
	a.start()
	connect(a, b)
	want := tree{"edited": "e", "deleted": "d", "dir/x": "x", "both": "b", "moved/y": "y", "theirs": "t", "new/z": "z"}
	eventually(t, "all is at the peer", func() string { return b.tree().diff(want) })
	a.wantUntaken("new", "theirs")

	b.write("edited", "by b")
	b.remove("deleted")
	b.remove("moved")
	b.write("both", "by b")
	a.wantUntaken("both", "deleted", "edited", "moved", "moved/y", "new", "theirs")
	if d := a.tree().diff(base); d != "" {
		t.Errorf("at the sender: %s", d)
	}
	a.write("dir/x", "by a")
	a.write("more", "more")
	a.write("both", "by a") // later: it wins, and the other is kept beside it
	if err := a.wait("", maxWait); err != nil {
		t.Fatalf("wait: %v", err)
	}
	got := b.tree()
	for p, c := range map[string]string{"dir/x": "by a", "more": "more", "both": "by a", "edited": "by b"} {
		if got[p] != c {
			t.Errorf("%s at the peer: got %q, want %q", p, got[p], c)
		}
	}
	if copies := got.copies(); len(copies) != 1 || got[copies[0]] != "by b" {
		safety.Errorf(t, "conflict copies at the peer: got %q, want one with what the peer had", copies)
	}
	standStill(t, a, b)
	until(t, "the peer is in sync", func() bool { return b.status().State == "in sync" })
	if p := b.status().Peers[0]; !p.SendsOnly || !p.InSync {
		t.Errorf("the sender, as the peer tells of it: got %+v, want that it only sends, and in sync", p)
	}
	b.inLoop(func(r *Replica) {
		if p := r.peers[a.replica().Node()]; p.Announced() > 0 {
			t.Errorf("the peer announced %d versions to the sender, want none", p.Announced())
		}
	})
	base["dir/x"], base["more"], base["both"] = "by a", "more", "by a"
	if d := a.tree().diff(base); d != "" {
		t.Errorf("at the sender: %s", d)
	}
	w, err := a.replica().Why(t.Context(), control.WhyQuery{Path: "edited"})
	if err != nil || w.State != "agreed" || len(w.Peers) != 1 || w.Peers[0].Has != "no" || !strings.Contains(w.Peers[0].Cause, "send-only") {
		t.Errorf("why: got %+v, %v, want agreed here, and the peer's to be another", w, err)
	}
}
