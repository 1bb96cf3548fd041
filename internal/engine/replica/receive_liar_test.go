package replica

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"resonate/internal/folder"
	"resonate/internal/network/members"
	"resonate/internal/test/level"
	"resonate/merkle"
	"resonate/syncproto"
)

// A liar is a hand-made node at the other end of a session.
type liar struct {
	t    testing.TB
	n    *node
	id   merkle.NodeID
	end  *pipe
	conn *syncproto.Conn
	done chan error // what Serve of the replica returned
	seq  uint64
}

// newLiar opens a session with a replica; nothing was said yet.
func newLiar(n *node, first byte) *liar {
	n.t.Helper()
	key := members.New(ed25519.NewKeyFromSeed(bytes.Repeat([]byte{first}, ed25519.SeedSize))).Key()
	l := &liar{t: n.t, n: n, id: merkle.NodeID(key.ID()), done: make(chan error, 1)}
	r := n.replica()
	atReplica, atLiar := newPipes(r.Members().Key(), key, nil)
	l.end, l.conn = atLiar, syncproto.NewConn(atLiar.control)
	go func() {
		l.done <- r.Serve(context.Background(), atReplica)
		atReplica.Close()
	}()
	n.t.Cleanup(func() {
		l.conn.Close()
		atLiar.Close()
	})
	return l
}

func (l *liar) send(m syncproto.Message) {
	l.t.Helper()
	if err := l.conn.Send(m); err != nil {
		l.t.Fatalf("send %T: %v", m, err)
	}
}

// next returns the next message of type M, skipping others.
func next[M syncproto.Message](l *liar) M {
	l.t.Helper()
	for {
		m, err := l.conn.Receive()
		if err != nil {
			l.t.Fatalf("receive: %v", err)
		}
		if want, ok := m.(M); ok {
			return want
		}
	}
}

// hello returns an honest hello in answer to the replica's.
func (l *liar) hello() *syncproto.Hello {
	l.t.Helper()
	theirs := next[*syncproto.Hello](l)
	return &syncproto.Hello{
		Protocol: syncproto.Protocol, Release: syncproto.Release, Node: l.id, Name: "liar", Folder: theirs.Folder, Shared: theirs.Shared,
		SharedAt: theirs.SharedAt, Root: theirs.Root,
	}
}

// meet says hello and agrees on the folder.
func (l *liar) meet() {
	l.t.Helper()
	h := l.hello()
	l.send(h)
	l.send(&syncproto.Accept{Folder: h.Folder})
	next[*syncproto.Accept](l)
}

// isMet waits until the liar is notified of what changes.
func (l *liar) isMet() {
	l.t.Helper()
	until(l.t, "the session has begun", func() (begun bool) {
		l.n.inLoop(func(r *Replica) { begun = r.peers[l.id] != nil })
		return begun
	})
}

// entry returns one by the liar.
func (l *liar) entry(a merkle.Attributes) *merkle.Entry {
	l.seq++
	v := merkle.Version{Vector: merkle.Vector{}.With(l.id, merkle.Stamp(l.seq)), Author: l.id, Stamp: merkle.Stamp(l.seq)}
	return &merkle.Entry{Attributes: a, Version: v}
}

func file(content string) merkle.Attributes {
	blocks, _, _ := merkle.Split(strings.NewReader(content), nil)
	return merkle.Attributes{Kind: merkle.File, Mode: 0o644, Size: int64(len(content)), MTime: 1, Content: blocks.Root()}
}

// tells announces an entry.
func (l *liar) tells(a syncproto.Announcement) {
	l.t.Helper()
	a.Seq = l.seq
	l.send(&syncproto.Announcements{List: []syncproto.Announcement{a}})
}

// wantEnd waits for the end of the session and for an error that holds all of want.
func (l *liar) wantEnd(want ...string) {
	l.t.Helper()
	select {
	case err := <-l.done:
		for _, w := range append(want, l.id.Short()) {
			if err == nil || !strings.Contains(err.Error(), w) {
				l.t.Errorf("end of the session: got %v, want %q in it", err, w)
			}
		}
	case <-time.After(maxWait):
		l.t.Fatal("the session goes on")
	}
}

// wantServesOthers sees the replica accept another node and take a file from it.
func (n *node) wantServesOthers() {
	n.t.Helper()
	l := newLiar(n, 0x77)
	l.meet()
	l.tells(syncproto.Announcement{Path: "honest", Entry: l.entry(file("honest")), Data: []byte("honest")})
	until(n.t, "the replica serves others", func() bool {
		content, _ := os.ReadFile(n.path("honest")) // missing until then
		return string(content) == "honest"
	})
}

func TestLiesEndTheSession(t *testing.T) {
	t.Parallel()
	announce := func(path string) func(l *liar) {
		return func(l *liar) {
			l.tells(syncproto.Announcement{Path: path, Entry: l.entry(file("x")), Data: []byte("x")})
		}
	}
	for _, row := range []struct {
		name string
		lie  func(l *liar)
		want string
	}{
		{"path that leads up", announce("../x"), "../x"},
		{"path that leads up inside", announce("d/../../x"), "d/../../x"},
		{"absolute path", announce("/etc/x"), "/etc/x"},
		{"dot", announce("."), "path"},
		{"doubled slash", announce("d//x"), "d//x"},
		{"our state", announce(".resonate"), "reserved for resonate"},
		{"in our state", announce(".resonate/marker"), "reserved for resonate"},
		{"path with NUL", func(l *liar) {
			m := &syncproto.Announcements{List: []syncproto.Announcement{{Seq: 1, Path: "a?b", Entry: l.entry(file("x"))}}}
			l.raw(bytes.Replace(l.encode(m), []byte("a?b"), []byte("a\x00b"), 1))
		}, "malformed"},
		{"asks for what is outside", func(l *liar) { l.send(&syncproto.AskEntries{Paths: []string{"../x"}}) }, "../x"},
		{"asks for a subtree outside", func(l *liar) { l.send(&syncproto.AskSubtrees{Paths: []string{"d/../.."}}) }, "d/../.."},
		{"asks for our state", func(l *liar) { l.send(&syncproto.AskSubtrees{Paths: []string{".resonate"}}) }, "reserved for resonate"},
		{"offers what is outside", func(l *liar) { l.send(&syncproto.Offer{Path: "../x", Name: merkle.Hash{1}}) }, "../x"},
		{"notice of what is outside", func(l *liar) { l.send(&syncproto.Notices{List: []syncproto.Notice{{Path: "../x"}}}) }, "../x"},
		{"offers our state", func(l *liar) { l.send(&syncproto.Offer{Path: ".resonate/key", Name: merkle.Hash{1}}) }, "reserved for resonate"},
		{"unrequested tree levels", func(l *liar) { l.send(&syncproto.Levels{List: []merkle.Level{{Dir: "never"}}}) }, "violated the protocol"},
		{"another hello", func(l *liar) { l.send(&syncproto.Hello{Protocol: 1, Node: l.id}) }, "out of order"},
		{"another accept", func(l *liar) { l.send(&syncproto.Accept{}) }, "out of order"},
		{"garbage", func(l *liar) { l.raw([]byte("\x05garbage that is no frame")) }, "malformed"},
		{"a frame too long", func(l *liar) { l.raw(binary.AppendUvarint(nil, 1<<40)) }, "1099511627776 bytes"},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			n := startNode(t, "n", tree{"d/f": "f"})
			l := newLiar(n, 0x11)
			l.meet()
			row.lie(l)
			l.wantEnd(row.want)
			n.wantServesOthers()
			if d := n.tree().diff(tree{"d/f": "f", "honest": "honest"}); d != "" {
				t.Error(d)
			}
			if names, _ := os.ReadDir(filepath.Dir(n.dir)); len(names) != 2 {
				t.Errorf("beside the folder: got %v, want the folder and its state alone", names)
			}
		})
	}
}

// TestRepeatedRequestsForASubtreeCostNoMoreThanOne has one message ask for the same directory as often as fits in: it
// costs no more than once. It counts the allocations of the whole process, so it runs alone.
func TestRepeatedRequestsForASubtreeCostNoMoreThanOne(t *testing.T) {
	if level.RanAlone(t) {
		return
	}
	files := make(tree)
	for i := range 1000 {
		files[fmt.Sprintf("d/%d", i)] = ""
	}
	n := startNode(t, "n", files)
	until(t, "all is in the tree", func() bool { return n.status().Files == len(files) })
	l := newLiar(n, 0x11)
	l.meet()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	l.send(&syncproto.AskSubtrees{Paths: slices.Repeat([]string{"d"}, syncproto.MaxPaths)})
	l.send(&syncproto.AskLevels{Places: []merkle.BucketID{{Dir: "d"}}})
	next[*syncproto.Levels](l)
	runtime.ReadMemStats(&after)
	if got := after.Mallocs - before.Mallocs; got > 10*syncproto.MaxPaths { // a walk takes one for each file
		t.Errorf("%d allocations for %d paths", got, syncproto.MaxPaths)
	}
}

// TestInventedNodesAreNeitherForwardedNorAwaited has a member tell what nodes have seen that nobody ever met: nobody
// else is notified of them, and tombstones do not wait for them.
func TestInventedNodesAreNeitherForwardedNorAwaited(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "f", "g": "g"}), startNode(t, "b", nil)
	l := newLiar(a, 0x11)
	l.meet()
	for i := range 3 { // each as long as a message may be: together they are longer
		m := &syncproto.Root{}
		for j := range 150_000 {
			k := syncproto.Known{Node: merkle.NodeID{1, byte(i)}}
			binary.BigEndian.PutUint32(k.Node[4:], uint32(j))
			m.Members = append(m.Members, k)
		}
		l.send(m)
	}
	l.send(&syncproto.AskLevels{Places: []merkle.BucketID{{}}})
	next[*syncproto.Levels](l)
	err := a.replica().ChangeMembers(t.Context(), func(set *members.Set) error {
		_, err := set.Forget(members.ID(l.id), time.Now())
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	connect(a, b)
	holds(t, tree{"f": "f", "g": "g"}, a, b)
	a.remove("g")
	holds(t, tree{"f": "f"}, a, b)
	forgotten(t, "g", a, b)
}

// encode returns the frame of a message.
func (l *liar) encode(m syncproto.Message) []byte {
	l.t.Helper()
	x, y := streamPair(nil)
	conn := syncproto.NewConn(x)
	if err := conn.Send(m); err != nil {
		l.t.Fatal(err)
	}
	conn.Close()
	frame, err := io.ReadAll(y)
	if err != nil {
		l.t.Fatal(err)
	}
	return frame
}

// raw sends bytes as they are.
func (l *liar) raw(b []byte) {
	l.t.Helper()
	until(l.t, "queue sent", func() bool { return l.conn.Queued() == 0 })
	if _, err := l.end.control.Write(b); err != nil {
		l.t.Fatal(err)
	}
}

func TestBadHandshakeIsRefusedWithAReason(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name string
		say  func(l *liar)
		want []string
	}{
		{"another protocol", func(l *liar) { h := l.hello(); h.Protocol = 9; l.send(h) }, []string{"protocol 9", "same version"}},
		{"another node's ID", func(l *liar) { h := l.hello(); h.Node[0]++; l.send(h) }, []string{"does not match the peer's key"}},
		{"another shared folder", func(l *liar) {
			h := l.hello()
			h.Folder[0]++
			h.Shared, h.SharedAt = true, 1
			l.send(h)
		}, []string{"another folder", "-fresh"}},
		{"no hello", func(l *liar) { l.send(&syncproto.Ack{Seqs: []uint64{1}}) }, []string{"violated the protocol", "hello"}},
		{"garbage", func(l *liar) {
			l.raw([]byte("GET / HTTP/1.1\r\nHost: a-host-with-a-name\r\nAccept: */*\r\nUser-Agent: something\r\n\r\n"))
		}, []string{"violated the protocol"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			n := newNode(t, "n", tree{"f": "f"})
			n.tune = func(r *Replica) { r.folder.Marker.Folder.Shared, r.folder.Marker.Folder.Since = true, time.Unix(1, 0) }
			n.start()
			l := newLiar(n, 0x11)
			row.say(l)
			l.wantEnd(row.want...)
			if bye := next[*syncproto.Bye](l); bye.Reason == "" {
				t.Error("the peer is not informed why")
			}
			n.wantServesOthers()
		})
	}
}

func TestNodeItselfIsRefused(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name  string
		other bool // another process
		want  string
	}{{"itself", false, "this node itself"}, {"its copy", true, "-fresh"}} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			n := startNode(t, "n", nil)
			r := n.replica()
			mine, theirs := newPipes(r.Members().Key(), r.Members().Key(), nil)
			conn := syncproto.NewConn(theirs.control)
			defer conn.Close()
			done := make(chan error, 1)
			go func() { done <- r.Serve(context.Background(), mine) }()
			m, err := conn.Receive()
			if err != nil {
				t.Fatal(err)
			}
			hello := m.(*syncproto.Hello)
			if row.other {
				hello.Instance[0]++
			}
			if err := conn.Send(hello); err != nil {
				t.Fatal(err)
			}
			if err := <-done; err == nil || !strings.Contains(err.Error(), row.want) {
				t.Errorf("got %v, want %q", err, row.want)
			}
		})
	}
}

// serveLies serves blocks that are not what their hash says.
func (l *liar) serveLies() { l.serve(lies{}) }

// serve answers what the node asks for from src.
func (l *liar) serve(src syncproto.Source) {
	l.n.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			s, err := l.end.AcceptBlocks(ctx)
			if err != nil {
				return
			}
			go syncproto.Serve(s, src)
		}
	}()
	l.t.Cleanup(func() { cancel(); <-done })
}

// lies is a Source that has everything, and all of it wrong.
type lies struct{}

type zeros struct{}

func (zeros) ReadAt(p []byte, _ int64) (int, error) { clear(p); return len(p), nil }
func (zeros) Close() error                          { return nil }

func (lies) OpenContent(string, merkle.Hash) (syncproto.Content, error) { return zeros{}, nil }
func (lies) List(string, merkle.Hash) (merkle.BlockList, error) {
	return merkle.BlockList{{Hash: merkle.HashBlock([]byte("few")), Size: 3}}, nil
}

func TestWrongContentIsReportedAndNotApplied(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("long", 1<<14)
	blocks, _, err := merkle.Split(strings.NewReader(long), nil)
	if err != nil {
		t.Fatal(err)
	}
	huge := file("few")
	huge.Size = 1 << 45
	for _, row := range []struct {
		name string
		tell func(l *liar) syncproto.Announcement
	}{
		{"inline bytes of another content", func(l *liar) syncproto.Announcement {
			return syncproto.Announcement{Entry: l.entry(file("good")), Data: []byte("evil")}
		}},
		{"blocks of another content", func(l *liar) syncproto.Announcement {
			return syncproto.Announcement{Entry: l.entry(file(long)), Blocks: blocks}
		}},
		{"a list of another content", func(l *liar) syncproto.Announcement { return syncproto.Announcement{Entry: l.entry(file(long))} }},
		{"a huge size", func(l *liar) syncproto.Announcement { return syncproto.Announcement{Entry: l.entry(huge)} }},
		{"a huge size with a short list", func(l *liar) syncproto.Announcement {
			return syncproto.Announcement{Entry: l.entry(huge), Blocks: merkle.BlockList{{Hash: merkle.HashBlock([]byte("few")), Size: 3}}}
		}},
		{"a kind that is not known", func(l *liar) syncproto.Announcement {
			return syncproto.Announcement{Entry: l.entry(merkle.Attributes{Kind: 99, Mode: 0o644})}
		}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			n := startNode(t, "n", tree{"victim": "mine"})
			l := newLiar(n, 0x11)
			l.serveLies()
			l.meet()
			for _, p := range []string{"victim", "new"} {
				a := row.tell(l)
				a.Path = p
				if p == "victim" { // it claims to have seen what is here
					if e := n.entry(p); e != nil {
						v := a.Entry.Version
						v.Vector = v.Vector.Join(e.Version.Vector)
						a.Entry.Version = v
					}
				}
				l.tells(a)
			}
			eventually(t, "the lies are problems", func() string {
				announced := make(map[string]bool)
				for _, p := range n.status().Problems {
					if p.Cause != "" && p.Remedy != "" {
						announced[p.Path] = true
					}
				}
				if !announced["new"] || !announced["victim"] {
					return "no problem is reported"
				}
				return ""
			})
			if d := n.tree().diff(tree{"victim": "mine"}); d != "" {
				t.Error(d)
			}
			n.wantServesOthers()
		})
	}
}

func TestOutermostDropsNestedAndRepeatedPaths(t *testing.T) {
	paths := []string{"d/e/f", "d-e", "d/e", "x", "d", "d/e", "x", "y/z", "y/zz", "d.e/f"}
	if got, want := folder.Outermost(paths), []string{"d", "d-e", "d.e/f", "x", "y/z", "y/zz"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := folder.Outermost(nil); len(got) > 0 {
		t.Errorf("of none: got %q", got)
	}
}

func TestUnknownMessagesAreSkipped(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", nil)
	l := newLiar(n, 0x11)
	l.meet()
	body := protowire.AppendBytes(protowire.AppendTag(nil, 9999, protowire.BytesType), []byte("from the future"))
	l.raw(append(binary.AppendUvarint(nil, uint64(len(body))), body...))
	l.tells(syncproto.Announcement{Path: "f", Entry: l.entry(file("x")), Data: []byte("x")})
	if ack := next[*syncproto.Ack](l); len(ack.Seqs) != 1 || ack.Seqs[0] != l.seq {
		t.Errorf("ack: got %v, want %d", ack.Seqs, l.seq)
	}
	if got := n.tree()["f"]; got != "x" {
		t.Errorf("f: got %q, want x", got)
	}
	if !strings.Contains(n.log.String(), "of an unknown kind") {
		t.Error("the unknown message is not reported in the log")
	}
}
