package replica

import (
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/test/level"
	"resonate/syncproto"
)

// listed returns what n lists, page by page, as "KIND PATH".
func (n *node) listed(q control.TreeQuery) (out []string) {
	n.t.Helper()
	for pages := 0; ; pages++ {
		page, err := n.replica().Tree(n.t.Context(), q)
		if err != nil {
			n.t.Fatalf("tree %+v: %v", q, err)
		}
		for _, e := range page.Entries {
			out = append(out, e.Kind+" "+e.Path)
		}
		if !page.More {
			return out
		}
		if len(page.Entries) != q.Limit && q.Limit > 0 {
			n.t.Fatalf("page of %d entries, want %d", len(page.Entries), q.Limit)
		}
		q.After = page.Entries[len(page.Entries)-1].Path
	}
}

// TestTreePagesAreBounded asks for more than a page holds.
func TestTreePagesAreBounded(t *testing.T) {
	a := startNode(t, "a", files(control.MaxTreePage+10, "x"))
	settled(t, a)
	page, err := a.replica().Tree(t.Context(), control.TreeQuery{Limit: 1 << 30})
	if err != nil || len(page.Entries) != control.MaxTreePage || !page.More {
		t.Errorf("got %d entries, more %t, %v, want %d", len(page.Entries), page.More, err, control.MaxTreePage)
	}
	if got := len(a.listed(control.TreeQuery{})); got < control.MaxTreePage+10 {
		t.Errorf("got %d entries in all pages", got)
	}
}

func (n *node) why(p string) control.Why {
	n.t.Helper()
	w, err := n.replica().Why(n.t.Context(), control.WhyQuery{Path: p})
	if err != nil {
		n.t.Fatalf("why %s: %v", p, err)
	}
	return w
}

// wantWhy wants a state, and words in its cause.
func (n *node) wantWhy(p, state, cause string, known bool) control.Why {
	n.t.Helper()
	w := n.why(p)
	if w.State != state || !strings.Contains(w.Cause, cause) || w.Known != known {
		n.t.Errorf("why %s: got %q, known %t: %q; want %q, known %t: ...%q...", p, w.State, w.Known, w.Cause, state, known, cause)
	}
	return w
}

func TestWhyDescribesSyncedFiles(t *testing.T) {
	a, b := startNode(t, "a", tree{"d/f": "one", "l": "-> d"}.storable()), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, tree{"d/f": "one", "l": "-> d"}.storable(), a, b)
	a.write("d/f", "two")
	holds(t, tree{"d/f": "two", "l": "-> d"}.storable(), a, b)
	until(t, "b's root is known", func() bool { return a.status().Peers[0].InSync })

	got := b.wantWhy("d/f", "agreed", "matches the synced version", true)
	self := a.replica().Node().String()
	e := b.entry("d/f")
	switch x := got.Synced; {
	case x == nil:
		t.Fatal("nothing is agreed")
	case x.Author.Node != self || x.Author.Stamp != uint64(e.Version.Stamp) || x.Author.Name == "":
		t.Errorf("author: got %+v, want %s at %d, and its name", x.Author, self, e.Version.Stamp)
	case time.Since(x.Author.Time) > time.Minute || time.Since(x.Author.Time) < -time.Minute:
		t.Errorf("time of the stamp: got %v", x.Author.Time)
	case x.Hash != e.Content.String() || x.Entry != e.Hash().String() || x.Size != 3 || x.Mode != "0644" || x.Token != "0" || len(x.Vector) != 1:
		t.Errorf("got %+v", x)
	}
	if got.Recorded.Inode != got.Found.Inode || !got.Recorded.MTime.Equal(got.Found.MTime) || got.Recorded.Size != 3 || got.Found.Size != 3 || got.Found.Inode == 0 {
		t.Errorf("recorded %+v, found %+v", got.Recorded, got.Found)
	}
	if got.Kept != 1 {
		t.Errorf("history: got %d versions, want 1", got.Kept)
	}
	if got := b.why("d"); got.Synced == nil || got.Synced.Below == nil || got.State != "agreed" {
		t.Errorf("why d: got %+v", got)
	}
	if got := b.why("l"); hasSymlinks && (got.Synced == nil || got.Synced.Target != "d" || got.Found.Target != "d" || got.State != "agreed") {
		t.Errorf("why l: got %+v", got)
	}
	if p := a.why("d/f").Peers; len(p) != 1 || p[0].Has != "yes" || !p[0].Connected || p[0].ID != b.replica().Node().String() {
		t.Errorf("peers: got %+v, want b, which has it", p)
	}
	until(t, "it is known what b has seen", func() (covers bool) {
		a.inLoop(func(r *Replica) { covers = r.members[b.replica().Node()].Covers(e.Version.Vector) })
		return covers
	})
	w.cut()
	until(t, "b is away", func() bool { return !a.why("d/f").Peers[0].Connected })
	if p := a.why("d/f").Peers; len(p) != 1 || p[0].Has != "not known" || !strings.Contains(p[0].Cause, "had seen this version") {
		t.Errorf("peers, while b is away: got %+v", p)
	}
	a.write("d/f", "three")
	settled(t, a)
	if p := a.why("d/f").Peers; len(p) != 1 || p[0].Has != "not known" || !strings.Contains(p[0].Cause, "had not seen") {
		t.Errorf("peers, after a change while b is away: got %+v", p)
	}
}

// A version waits for its content, and then for the peer that has it.
func TestWhyNamesWhatAnIncomingVersionWaitsFor(t *testing.T) {
	level.E2E(t)
	a := startNode(t, "a", tree{"f": "old"})
	settled(t, a)
	l := newLiar(a, 1)
	l.meet()
	content := file(strings.Repeat("x", 40_000))
	l.tells(syncproto.Announcement{Path: "f", Entry: l.entry(content)})
	until(t, "f comes in", func() bool { return len(a.why("f").Incoming) > 0 })
	w := a.wantWhy("f", "incoming", "a peer has another version", true)
	in := w.Incoming[0]
	if in.Kind != "file" || in.Size != 40_000 || in.Hash != content.Content.String() || len(in.From) != 1 || in.Waits == "" {
		t.Errorf("incoming: got %+v", in)
	}
	if p := w.Peers; len(p) == 0 || p[0].Has != "no" || !strings.Contains(p[0].Cause, "being received") {
		t.Errorf("peers: got %+v", p)
	}
}

func TestWhyExplainsHeldChanges(t *testing.T) {
	a := startNode(t, "a", files(300, "x").below("all"))
	settled(t, a)
	a.moveOut("all")
	until(t, "deletions are held", func() bool { return len(a.status().Held) > 0 })
	p := a.status().Held[0].Path
	w := a.wantWhy(p, "held", "many files", true)
	if w.Held == nil || w.Held.Kind != "deleted" || w.Remedy == "" || w.Found != nil || w.Recorded == nil {
		t.Errorf("got %+v", w)
	}
}
