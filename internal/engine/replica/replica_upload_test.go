package replica

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"resonate/internal/control"
	"resonate/internal/engine/peers/barriers"
	"resonate/internal/test/safety"
	"resonate/locking"
	"resonate/locking/lockservice"
)

// withLocks gives n a lock table of its own at each start.
func withLocks(n *node) {
	n.tune = func(r *Replica) {
		d, err := lockservice.Open(lockservice.Config{Dir: n.t.TempDir(), Node: locking.NodeID(r.Node()), Host: n.name, Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			n.t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan error, 1)
		go func() { done <- d.Run(ctx) }()
		n.t.Cleanup(func() {
			cancel()
			if err := <-done; err != nil {
				n.t.Error(err)
			}
		})
		r.UseLocks(d)
	}
}

// put puts content at a path of n.
func (n *node) put(q control.FilePut, content string) (v control.FileVersion, created bool, err error) {
	n.t.Helper()
	d, scope := n.replica().locks, onePath(q.Path)
	until(n.t, "there are locks", d.Guaranteed)
	answered := make(chan lockservice.RequestUpdate, 8)
	if _, err := d.Ask([]locking.Scope{scope}, 0, func(a lockservice.RequestUpdate) { answered <- a }); err != nil {
		n.t.Fatal(err)
	}
	a := <-answered
	if a.Grant == nil {
		n.t.Fatalf("no lock of %s: %+v", q.Path, a)
	}
	defer d.EndUse(scope)
	w, err := n.replica().Receive(n.t.Context(), strings.NewReader(content))
	if err != nil {
		n.t.Fatal(err)
	}
	defer w.Discard()
	return n.replica().PutReceived(n.t.Context(), w, q, a.Grant.Token)
}

// The node is killed as soon as it has answered a put. After the restart the file is the synced version, and no local
// edit.
func TestPutSurvivesAKill(t *testing.T) {
	t.Parallel()
	a := newNode(t, "a", tree{"f": "old"})
	withLocks(a)
	a.start()
	settled(t, a)
	want := make(map[string]string)
	for _, path := range []string{"f", "new/g"} {
		if _, _, err := a.put(control.FilePut{Path: path}, "content of "+path); err != nil {
			t.Fatalf("put %s: %v", path, err)
		}
		want[path] = a.entry(path).Hash().String()
	}
	a.kill()
	a.start()
	settled(t, a)
	for path, hash := range want {
		if e := a.entry(path); e == nil || e.Hash().String() != hash {
			t.Errorf("%s: got %+v, want %s", path, e, hash)
		}
	}
	if got := a.history()["f"]; len(got) != 1 || got[0] != "old" {
		safety.Errorf(t, "the history of f has %q", got)
	}
}

// A put asks the peers for their versions, and takes those into account once the peers are connected.
func TestPutAsksThePeers(t *testing.T) {
	a, b := newNode(t, "a", tree{"f": "old"}), startNode(t, "b", nil)
	withLocks(a)
	a.start()
	connect(a, b)
	sameFolders(t, a, b)
	var before, after uint64
	a.inLoop(func(r *Replica) { before = r.barriers.AskAll(locking.Scope{}).ID() })
	if _, _, err := a.put(control.FilePut{Path: "f"}, "new"); err != nil {
		t.Fatal(err)
	}
	if a.inLoop(func(r *Replica) { after = r.barriers.AskAll(locking.Scope{}).ID() }); after == before+1 {
		t.Error("nobody was asked")
	}
	var asked *barriers.Barrier
	askUncompared := func(r *Replica) {
		p := r.peers[b.replica().Node()]
		if p.Silence.Waiting() {
			return
		}
		p.Compared = false
		asked = r.barriers.AskAll(locking.Scope{})
		if p.Compared = true; p.Silence.Waiting() && !p.Comparing() {
			t.Error("a peer was asked of which it is not known what it had when its session began")
		}
	}
	until(t, "the peer owes no answer", func() bool {
		a.inLoop(askUncompared)
		return asked != nil
	})
	heard := 0
	until(t, "the peer has answered", func() (passed bool) {
		a.inLoop(func(*Replica) { passed, heard = asked.Passed(), len(asked.Answered()) })
		return passed
	})
	if heard != 1 {
		t.Errorf("%d count, want the one", heard)
	}
}
