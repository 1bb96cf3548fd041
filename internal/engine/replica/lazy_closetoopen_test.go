package replica

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/safety/hold"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/syncproto"
)

// expects makes a node collect expected versions, as a mount does.
func (n *node) expects() Expectations {
	x := n.replica().Expectations()
	x.show(func([]string) {})
	n.inLoop(func(*Replica) {})
	return x
}

func (n *node) awaitFile(path string) {
	n.t.Helper()
	until(n.t, path+" is there", func() bool { _, err := os.Stat(n.path(path)); return err == nil })
}

// slowPeer returns a peer of n that never sends the contents that it is asked for.
func slowPeer(n *node) *liar {
	l := newLiar(n, 0x11)
	disk := hangs{make(chan struct{}, 1), make(chan struct{})}
	l.serve(disk)
	n.t.Cleanup(func() { close(disk.over) })
	l.meet()
	return l
}

// A node forwards a small file while it is still fetching an earlier, larger one.
func TestOrderHoldsThroughAThirdNode(t *testing.T) {
	t.Parallel()
	between, reader := startNode(t, "between", nil), startNode(t, "reader", nil)
	x := reader.expects()
	connect(between, reader)
	settled(t, between, reader)
	writer := slowPeer(between)
	if m := next[*syncproto.Notices](writer); !m.Wanted {
		t.Fatalf("got %+v, want a request for notices to pass on", m)
	}
	writer.tells(syncproto.Announcement{Path: "fetched", Entry: writer.entry(file(noise(1, 100<<10)))})
	later := merkle.Component{Node: writer.id, Stamp: 100}
	writer.send(&syncproto.Notices{List: []syncproto.Notice{{Path: "read", Kind: merkle.File, Size: 7, Change: later}}})
	writer.tells(syncproto.Announcement{Path: "done", Entry: writer.entry(file("x")), Data: []byte("x")})
	reader.awaitFile("done")
	for path, size := range map[string]int64{"fetched": 100 << 10, "read": 7} {
		if v := x.At(path); v == nil || v.Size != size {
			t.Errorf("%s: got %+v, want a file of %d bytes to be expected", path, v, size)
		}
	}
	writer.end.Close()
	for _, path := range []string{"fetched", "read"} {
		if err := x.Await(t.Context(), path); err != nil {
			t.Errorf("%s, after its writer has left: %v", path, err)
		}
	}
}

// A node publishes a small file while it is reading a large one, and then many files at once.
func TestNoticesPrecedeALaterChange(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", nil)
	l := newLiar(n, 0x11)
	l.meet()
	l.send(&syncproto.Notices{Wanted: true})
	until(t, "notices are wanted", func() (wanted bool) {
		n.inLoop(func(r *Replica) { wanted = r.sessions.SendsNotices() && r.catalog.Scanned() })
		return wanted
	})
	want := []string{"large"}
	n.inLoop(func(r *Replica) {
		if err := os.WriteFile(n.path("large"), nil, 0o644); err != nil {
			t.Error(err)
		}
		info, _ := r.root.Lstat("large")
		r.paths.setHashing("large", &hashState{trigger: changecheck.ByEvent, info: info}) // no reader gets the job
		op, _ := r.begin(merkle.Token{})
		for i := range 20 {
			want = append(want, fmt.Sprint("small", i))
			op.commit(newVersion{path: want[i+1], entry: op.deletion(l.entry(file("x")))})
		}
	})
	var noticed []string
	for announced := false; !announced; {
		m, err := l.conn.Receive()
		if err != nil {
			t.Fatal(err)
		}
		if m, ok := m.(*syncproto.Notices); ok {
			for _, notice := range m.List {
				noticed = append(noticed, notice.Path)
			}
		}
		_, announced = m.(*syncproto.Announcements)
	}
	if slices.Sort(noticed); !slices.Equal(noticed, slices.Sorted(slices.Values(want))) {
		t.Errorf("before the first announcement: got notices of %v, want %v", noticed, want)
	}
}

// A peer that holds the directory's lock would wait for ever for the noticed files in it.
func TestNoNoticesBelowADirectoryThatWaits(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", nil)
	settled(t, n)
	n.inLoop(func(r *Replica) {
		dir := &change{path: "held", attrs: &merkle.Attributes{Kind: merkle.Dir}}
		r.approvals.holdChange(dir, hold.Hold{Reason: index.HeldOldCopy})
		defer r.paths.setHeld("held", nil)
		for _, path := range []string{"held/sub/f", "other/f"} {
			r.paths.setChange(path, &change{path: path, attrs: new(file("x"))})
			defer r.paths.setChange(path, nil)
		}
		if got := slices.Collect(sessionHost{r}.Unannounced(nil)); len(got) != 1 || got[0].Path != "other/f" {
			t.Errorf("got the notices %+v, want only that of other/f", got)
		}
	})
}

// A program reads a file whose newer version no peer can supply, and saves it after that version has arrived.
func TestSaveAfterReadingAnOldVersionIsAConflict(t *testing.T) {
	t.Parallel()
	for _, readsAgain := range []bool{false, true} {
		t.Run(fmt.Sprint("reads again: ", readsAgain), func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", tree{"f": "old"}), startNode(t, "b", nil)
			x, line, theirs := b.expects(), connect(a, b), noise(2, 100<<10)
			settled(t, a, b)
			line.cut()
			a.write("f", theirs)
			until(t, "the edit is published", func() bool { return a.entry("f").Size == 100<<10 })
			l := slowPeer(b)
			l.tells(syncproto.Announcement{Path: "f", Entry: a.entry("f")})
			until(t, "the edit is expected", func() bool { return x.At("f") != nil })
			l.end.Close()
			if err := x.Await(t.Context(), "f"); err != nil {
				t.Fatal(err)
			}
			x.Reads("f")
			line.restore()
			holds(t, tree{"f": theirs}, a, b)
			if readsAgain {
				x.Reads("f")
			}
			b.write("f", "old, edited")
			settled(t, a, b)
			var kept bool
			for path, content := range a.tree() {
				kept = kept || strings.HasPrefix(path, "f") && content == theirs
			}
			if kept == readsAgain {
				t.Errorf("the peer's version is in the folder: %v, want %v", kept, !readsAgain)
			}
		})
	}
}

// A node finds a change at the top of the tree, and an earlier one below.
func TestChangesMadeApartAreExpectedTogether(t *testing.T) {
	t.Parallel()
	const deep = "a/b/c/d/e/f/result"
	a, b := startNode(t, "a", tree{deep: "old"}), startNode(t, "b", nil)
	line := connect(a, b)
	settled(t, a, b)
	line.cut()
	first := make(chan []string, 1)
	b.replica().Expectations().show(func(paths []string) {
		select {
		case first <- paths:
		default:
		}
	})
	for _, path := range []string{deep, "new/f", "done"} {
		a.write(path, "new")
		until(t, path+" is published", func() bool { return a.entry(path).Live() && a.entry(path).Content == file("new").Content })
	}
	line.restore()
	if got, want := <-first, []string{deep, "done", "new"}; !slices.Equal(got, want) {
		t.Errorf("the node first expects %v, want %v", got, want)
	}
}
