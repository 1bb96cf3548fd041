package replica

import (
	"fmt"
	"slices"
	"testing"

	"resonate/internal/engine/peers/replication"
	"resonate/merkle"
	"resonate/syncproto"
)

// ControlBacklog reports a line that carries nothing while the pipe is jammed.
func (l *pipe) ControlBacklog() (bytes, rate int64) {
	if l.jammed.Load() {
		return 1 << 20, 1 << 20
	}
	return 0, 0
}

const queuedFiles = 40

// jammedNode returns a node whose line to a peer has a backlog, so that a directory of small files waits in its queue.
// The peer has sent first.
func jammedNode(t *testing.T, first ...syncproto.Message) (*node, *liar) {
	files := tree{}
	for i := range queuedFiles {
		files[fmt.Sprint("bulk/", i)] = "bulk"
	}
	n := startNode(t, "n", files)
	until(t, "the folder is published", func() (done bool) {
		n.inLoop(func(r *Replica) { done = !r.backlog.busy(changing) })
		return done
	})
	l := newLiar(n, 0x11)
	l.end.other.jammed.Store(true)
	l.meet()
	for _, m := range append(first, &syncproto.AskSubtrees{Paths: []string{"bulk"}}) {
		l.send(m)
	}
	until(t, "the directory is queued", func() (queued bool) {
		n.inLoop(func(r *Replica) { queued = r.peers[l.id] != nil && r.peers[l.id].IsQueued("bulk") })
		return queued
	})
	return n, l
}

// announcedUpTo returns the next announcements, up to that of a path.
func announcedUpTo(l *liar, path string) (list []syncproto.Announcement) {
	for !slices.ContainsFunc(list, func(a syncproto.Announcement) bool { return a.Path == path }) {
		list = append(list, next[*syncproto.Announcements](l).List...)
	}
	return list
}

func wantEditLast(t *testing.T, list []syncproto.Announcement, before int) {
	t.Helper()
	if last := list[len(list)-1]; len(list) != before+1 || !last.Edit || string(last.Data) != "saved" {
		t.Errorf("got %d announcements, the last %+v; want %d and then the edit with its content", len(list), last, before)
	}
	for _, a := range list[:len(list)-1] {
		if a.Edit || len(a.Data)+len(a.Contents) > 0 {
			t.Errorf("%s: got %+v, want bulk work without content", a.Path, a)
		}
	}
}

func TestAnEditOvertakesBulkWork(t *testing.T) {
	t.Parallel()
	n, l := jammedNode(t)
	n.atOnce(func() { n.write("bulk/report", "saved") })
	wantEditLast(t, announcedUpTo(l, "bulk/report"), 1) // its directory
	l.end.other.jammed.Store(false)
	files := 0
	for files < queuedFiles {
		for _, a := range next[*syncproto.Announcements](l).List {
			if files += len(a.Contents); string(a.Data) == "bulk" {
				files++
			}
		}
	}
}

func TestAMountHearsOfAnEditInOrder(t *testing.T) {
	t.Parallel()
	n, l := jammedNode(t, &syncproto.Notices{Wanted: true})
	n.atOnce(func() { n.write("done", "saved") })
	wantEditLast(t, announcedUpTo(l, "done"), 1+queuedFiles)
}

func TestABarrierWaitsForNoContents(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name      string
		asks      syncproto.Barrier
		announced int
	}{
		{"for all", syncproto.Barrier{Path: "other"}, 1 + queuedFiles},
		{"for another file", syncproto.Barrier{Path: "other", Only: true}, 0},
		{"for a queued file", syncproto.Barrier{Path: "bulk/7", Only: true}, 1 + queuedFiles},
		{"for the folder", syncproto.Barrier{Below: true, Only: true}, 1 + queuedFiles},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			n, l := jammedNode(t)
			l.send(&row.asks)
			if answer := next[*syncproto.Barrier](l); !answer.Passed {
				t.Errorf("got %+v, want the barrier passed", answer)
			}
			n.inLoop(func(r *Replica) {
				if got := r.peers[l.id].Unacked(); got != row.announced {
					t.Errorf("%d are announced, want %d", got, row.announced)
				}
			})
		})
	}
}

// TestAFileIsDeliveredDuringAFirstSync has fsync in a mount in mind, which must not wait until the trees are equal.
func TestAFileIsDeliveredDuringAFirstSync(t *testing.T) {
	t.Parallel()
	n, l := jammedNode(t)
	stored := func() (stored bool) {
		n.inLoop(func(r *Replica) {
			p := r.peers[l.id]
			p.Compared, p.WasEqual, p.Root = true, false, merkle.Hash{1}
			stored, _ = r.replication.Stored(replication.Need{Path: "bulk/7"})
		})
		return stored
	}
	if stored() {
		t.Fatal("the file counts as delivered before it was announced")
	}
	announced := make(chan uint64, 1)
	go l.confirmCopies("bulk/7", announced)
	seq := <-announced
	if stored() {
		t.Fatal("the file counts as delivered before it was acknowledged")
	}
	l.send(&syncproto.Ack{Seqs: []uint64{seq}})
	until(t, "the file counts as delivered", stored)
}

// confirmCopies answers each copy query with a yes, until the session ends. It reports the first announcement of path.
func (l *liar) confirmCopies(path string, seq chan<- uint64) {
	defer close(seq)
	for m, err := l.conn.Receive(); err == nil; m, err = l.conn.Receive() {
		switch m := m.(type) {
		case *syncproto.CopyQuery:
			_ = l.conn.Send(&syncproto.CopyAnswer{ID: m.ID, Exact: true}) // on failure the next Receive fails too
		case *syncproto.Announcements:
			if i := slices.IndexFunc(m.List, func(a syncproto.Announcement) bool { return a.Path == path }); i >= 0 {
				seq <- m.List[i].Seq
				path = ""
			}
		}
	}
}
