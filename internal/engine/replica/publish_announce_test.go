package replica

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/syncproto"
)

// At any distance small files go with their announcements, but only while the line has room for them.
func TestSmallFilesAreInlinedOnlyWhileTheConnectionHasRoom(t *testing.T) {
	t.Parallel()
	const size, count = 8000, 100
	n := startNode(t, "n", nil)
	l := newLiar(n, 0x11)
	l.end.other.rtt = 20 * time.Millisecond
	l.meet()
	l.isMet()
	l.end.other.jammed.Store(true)
	n.inLoop(func(*Replica) {
		for i := range count {
			n.write(fmt.Sprint("new/", i), strings.Repeat("n", size))
		}
	})
	until(t, "a queue", func() (queued bool) {
		n.inLoop(func(r *Replica) {
			p := r.peers[l.id]
			if queued = r.tree.Below("new").Files == count; queued && p.Queued() == 0 {
				t.Error("all was sent to a full line")
			}
		})
		return queued
	})
	l.end.other.jammed.Store(false)
	along := 0
	for announced := 0; announced < count; {
		for _, a := range next[*syncproto.Announcements](l).List {
			if along += len(a.Data) + len(slices.Concat(a.Contents...)); !a.Entry.IsDir() {
				announced++
			}
			announced += len(a.Files)
		}
	}
	if along != size*count {
		t.Errorf("%d files of %d bytes: %d bytes went along, want all", count, size, along)
	}
}

// TestInlinedFilesRespectTheSendLimit: where what is sent is limited, small files go with their announcements only as
// far as there is room, just written or long there; the announcements themselves go anyway.
func TestInlinedFilesRespectTheSendLimit(t *testing.T) {
	t.Parallel()
	const size = 8000
	for _, row := range []struct {
		name         string
		reservations int64 // also for the other messages of the beginning
		old, new     bool  // whether the bytes of these go along
	}{{"no limit", math.MaxInt, true, true}, {"room for one", size * 3 / 2, true, false}, {"no room", 0, false, false}} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			n := startNode(t, "n", tree{"old": strings.Repeat("o", size)})
			l := newLiar(n, 0x11)
			l.end.other.taken.Store(math.MaxInt - row.reservations)
			h := l.hello()
			h.Local = true // another peer would get a file that is announced again as a difference
			l.send(h)
			l.send(&syncproto.Accept{Folder: h.Folder})
			l.send(&syncproto.AskSubtrees{Paths: []string{"old"}})
			wants := func(path string, along bool) {
				if got := bytesAlong(l, path); (got == size) != along {
					t.Errorf("%s: %d bytes went along, want all: %v", path, got, along)
				}
			}
			wants("old", row.old) // not acknowledged: it is on its way
			n.atOnce(func() { n.write("new", strings.Repeat("n", size)) })
			wants("new", row.new)
			n.inLoop(func(r *Replica) { // its bytes are still at hand from when it was read
				r.sessions.Inline.Put("new", []byte(strings.Repeat("n", size)))
				p := r.peers[l.id]
				p.Announce("new", false)
				r.sessions.Pump(p)
			})
			wants("new", row.new)
		})
	}
}

// Only block streams wait for a limit on what is received, so bulk work must not come with its announcements.
func TestLimitedReceiverFetchesSmallFiles(t *testing.T) {
	t.Parallel()
	const size, count = 2000, 300
	a, b := startNode(t, "a", nil), startNode(t, "b", nil)
	w := newWire(a, b)
	w.addr = "127.0.0.1:1"
	w.restore()
	settled(t, a, b)
	sender, receiver := a.replica().self, b.replica().self
	b.inLoop(func(r *Replica) { r.peers[sender].Link.(*pipe).limited.Store(true) })
	until(t, "a has heard of the limit", func() (has bool) {
		a.inLoop(func(r *Replica) { has = r.peers[receiver].NearlyFull })
		return has
	})
	files := tree{}
	a.atOnce(func() {
		for i := range count {
			path := fmt.Sprint("new/", i)
			files[path] = fmt.Sprintf("%0*d", size, i)
			a.write(path, files[path])
		}
	})
	holds(t, files, a, b)
	if fetched := w.blocks.Load(); fetched < size*count*3/4 { // a few count as edits
		t.Errorf("%d of %d bytes were fetched", fetched, size*count)
	}
}

// bytesAlong returns how many bytes of a file come with its next announcement.
func bytesAlong(l *liar, path string) int {
	l.t.Helper()
	for {
		list := next[*syncproto.Announcements](l).List
		if i := slices.IndexFunc(list, func(a syncproto.Announcement) bool { return a.Path == path }); i >= 0 {
			return len(list[i].Data)
		}
	}
}

// TestLazyPeerGetsInlineContentOnlyOfFilesItHasWritten: who keeps only what is used there is sent no bytes unasked, but
// of what was written there.
func TestLazyPeerGetsInlineContentOnlyOfFilesItHasWritten(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", nil)
	l := newLiar(n, 0x11)
	h := l.hello()
	h.Lazy = true
	l.send(h)
	l.send(&syncproto.Accept{Folder: h.Folder})
	next[*syncproto.Accept](l)
	l.isMet()
	n.atOnce(func() { n.write("f", "of others") })
	if got := bytesAlong(l, "f"); got != 0 {
		t.Errorf("%d bytes came of a file that nobody there has used", got)
	}
	l.tells(syncproto.Announcement{Path: "g", Entry: l.entry(file("its own")), Data: []byte("its own")})
	until(t, "its file is there", func() bool { return n.tree()["g"] == "its own" })
	n.atOnce(func() { n.write("g", "changed") })
	if got := bytesAlong(l, "g"); got != len("changed") {
		t.Errorf("%d bytes came of a file that was written there, want all", got)
	}
}

// TestSmallFileStaysInMemoryUntilItIsAnnounced has a node come to rest with a small file still to be announced: it need
// not be read again for that.
func TestSmallFileStaysInMemoryUntilItIsAnnounced(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "x"}), startNode(t, "b", nil)
	connect(a, b)
	until(t, "f at b", func() bool { return b.tree()["f"] == "x" })
	until(t, "a rests", func() (rests bool) {
		a.inLoop(func(r *Replica) { rests = !r.backlog.busy(changing | announcing) })
		return rests
	})
	a.inLoop(func(r *Replica) {
		r.sessions.Inline.Put("f", []byte("x"))
		for _, p := range r.peers {
			p.Announce("f", true)
		}
		if r.applier.finishDirs(time.Now()); r.sessions.Inline.Get("f") == nil {
			t.Error("the bytes are gone before they were notified")
		}
	})
	until(t, "the bytes are let go of", func() (gone bool) {
		a.inLoop(func(r *Replica) { gone = r.sessions.Inline.Get("f") == nil })
		return gone
	})
}
