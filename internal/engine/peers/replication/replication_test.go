package replication

import (
	"strings"
	"testing"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/test/fakepeer"
	"resonate/internal/test/fixture"
	"resonate/merkle"
	"resonate/syncproto"
)

func TestOnlyAPresentPeerWithContentsStores(t *testing.T) {
	f := fixture.New(t)
	f.Sync("f", "content")
	sessions := fakepeer.Sessions(t, f)
	tr, p := New(f.Folder.Marker.Node, f.Catalog, f.Loop, sessions, nil), fakepeer.Add(sessions, "peer", nil)
	want := func(when string, want bool) {
		t.Helper()
		if got, _ := tr.Stored(Need{Path: "f"}); got != want {
			t.Errorf("%s: Stored = %v, want %v", when, got, want)
		}
	}
	tr.answered(p, &syncproto.CopyAnswer{ID: 1, Complete: true})
	want("before the trees were compared", false)
	p.Root = f.Catalog.Tree.Root().State
	want("with equal trees", true)
	sessions.LazyMembers()[p.ID] = true
	want("at a lazy peer", false)
	delete(sessions.LazyMembers(), p.ID)
	p.Silence.Asked(time.Now().Add(-session.SilentTime))
	want("at a silent peer", false)
}

func TestPeerWithAnOpenFileTakesNoDirectoryAboveIt(t *testing.T) {
	f := fixture.New(t)
	sessions := fakepeer.Sessions(t, f)
	tr, p := New(f.Folder.Marker.Node, f.Catalog, f.Loop, sessions, nil), fakepeer.Add(sessions, "peer", nil)
	tr.shortfalls.received[p] = syncproto.Shortfall{InUse: []string{"d/e/f"}}
	for _, path := range []string{"d/e/f", "d/e", "d"} {
		deleted := &merkle.Entry{Version: fixture.File("", f.Folder.Marker.Node, 1).Version}
		f.Do(func() { f.Catalog.PutEntry(path, deleted) })
		if len(tr.Takers(Need{Path: path}, time.Now())) > 0 {
			t.Errorf("a writer of %s waits for the peer", path)
		}
	}
}

type joiningHost struct {
	Host
	joining bool
}

func (h *joiningHost) Joining() bool   { return h.joining }
func (h *joiningHost) InUse() []string { return nil }

func TestPeerThatHasAskedAllHasWhatIsNotQueued(t *testing.T) {
	f, host := fixture.New(t), new(joiningHost)
	f.Sync("f", "content")
	sessions := fakepeer.Sessions(t, f)
	tr, p := New(f.Folder.Marker.Node, f.Catalog, f.Loop, sessions, host), fakepeer.Add(sessions, "peer", nil)
	want := func(when, path string, want bool) {
		t.Helper()
		if got := tr.Has(p, path, time.Time{}); got != want {
			t.Errorf("%s: Has(%q) = %v, want %v", when, path, got, want)
		}
	}
	want("before its comparison", "f", false)
	p.AskedAll, p.DrainedAt = true, time.Now()
	want("after it", "f", true)
	want("after it", "", false)
	host.joining = true
	want("during a join", "f", false)
}

func TestLackingNamesThePeersThatAreBehind(t *testing.T) {
	f, since := fixture.New(t), time.Now()
	f.Sync("f", "content")
	sessions := fakepeer.Sessions(t, f)
	tr := New(f.Folder.Marker.Node, f.Catalog, f.Loop, sessions, new(joiningHost))
	lacks := make(map[*session.Peer]string)
	want := func(when string, most bool, named string) {
		t.Helper()
		err := tr.Lacking("", since)
		if most {
			err = tr.LackingCopies("", since, func(p *session.Peer) string { return lacks[p] })
		}
		if (err == nil) != (named == "") || err != nil && !strings.Contains(err.Error(), named) {
			t.Errorf("%s: got %v, want %q", when, err, named)
		}
	}
	quick, slow := fakepeer.Add(sessions, "quick", nil), fakepeer.Add(sessions, "slow", nil)
	quick.WasEqual, quick.DrainedAt = true, since.Add(time.Second)
	slow.WasEqual, slow.DrainedAt = true, since.Add(-time.Second)
	want("all, with one behind", false, "slow")
	want("two of three", true, "")
	for _, p := range []*session.Peer{nil, quick} {
		lacks[p] = "it ignores f"
		want("one of the two is no copy", true, "it ignores f")
		clear(lacks)
	}
	sessions.SeenByMembers()[merkle.NodeID{9}] = nil
	want("two of four", true, "not connected")
	slow.SendOnly = true
	want("all that accept changes", false, "")
}

func TestSearchIsPostponedIfNoPeerAnswers(t *testing.T) {
	f := fixture.New(t)
	e := f.Sync("f", "content")
	sessions := fakepeer.Sessions(t, f)
	tr, p := New(f.Folder.Marker.Node, f.Catalog, f.Loop, sessions, nil), fakepeer.Add(sessions, "peer", nil)
	f.Do(func() {
		sessions.LazyMembers()[p.ID], sessions.SeenByMembers()[p.ID] = true, e.Version.Vector
		p.Seen, p.IsStore = e.Version.Vector, true // so it answers no query
		f.Catalog.SetScanned(true)
		f.Catalog.NoteKnown(p.Seen)
		tr.delivery.arriving = true // a search would reset it
		tr.CountUndelivered(t.Context(), time.Now())
	})
	f.Until(func() bool { return !tr.delivery.running })
	f.Do(func() {
		if d := tr.delivery; !d.arriving || d.next.IsZero() || f.Catalog.Undelivered() != 1 {
			t.Errorf("searched: %v; the next try: %v; undelivered: %d", !d.arriving, d.next, f.Catalog.Undelivered())
		}
	})
}
