package replica

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"resonate/internal/control"
)

// pause pauses a node for so long, 0 for no end.
func (n *node) pause(length time.Duration) control.Paused {
	n.t.Helper()
	p, err := n.replica().Pause(n.t.Context(), length)
	if err != nil {
		n.t.Fatalf("pause %s: %v", n.name, err)
	}
	return p
}

func (n *node) resume() {
	n.t.Helper()
	if was, err := n.replica().Resume(n.t.Context()); err != nil || !was {
		n.t.Fatalf("resume %s: got %v, %v, want that it was paused", n.name, was, err)
	}
}

// wantPaused waits until a node is paused, or no more.
func (n *node) wantPaused(want bool) {
	n.t.Helper()
	eventually(n.t, "paused or not", func() string {
		if s := n.status(); (s.State == "paused") != want || (s.Paused != nil) != want {
			return fmt.Sprintf("%s is %s, %v", n.name, s.State, s.Paused)
		}
		return ""
	})
}

func TestPauseEndsAllExchange(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "f"}), startNode(t, "b", nil)
	connect(a, b)
	holds(t, tree{"f": "f"}, a, b)
	waited := make(chan error, 1)
	b.pause(0)
	b.wantPaused(true)
	until(t, "the peer has left", func() bool { return len(a.status().Peers) == 0 })
	go func() { waited <- b.wait("", maxWait) }()
	a.write("f", "by a")
	a.write("from-a", "a")
	b.write("f", "by b")
	b.write("from-b", "b")
	settled(t, a)
	settled(t, b)
	if err := <-waited; !errors.Is(err, control.ErrPaused) {
		t.Errorf("wait while paused: got %v, want ErrPaused", err)
	}
	if e := b.entry("from-b"); !e.Live() {
		t.Error("what is done in a paused folder is not agreed there")
	}
	if da, db := a.tree().diff(tree{"f": "by a", "from-a": "a"}), b.tree().diff(tree{"f": "by b", "from-b": "b"}); da+db != "" {
		t.Errorf("while paused: at a %s, at b %s", da, db)
	}
	until(t, "sessions are refused, with the reason", func() bool { return strings.Contains(a.log.String(), " is paused") })

	b.resume()
	b.wantPaused(false)
	tr := sameFolders(t, a, b)
	if tr["from-a"] != "a" || tr["from-b"] != "b" || len(tr.copies()) != 1 {
		t.Errorf("after it was resumed: got %q, want both nodes' files, and one conflict copy", tr)
	}
	if was, err := b.replica().Resume(t.Context()); was || err != nil {
		t.Errorf("resume again: got %v, %v, want that it was not paused", was, err)
	}
}

// The dialer is told when a pause ends, by a command or by its timeout.
func TestEndOfAPauseIsReported(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n", nil)
	var reported atomic.Int32
	n.o.Resumed = func() { reported.Add(1) }
	n.start()
	n.pause(0)
	n.resume()
	if got := reported.Load(); got != 1 {
		t.Errorf("after resume: reported %d times, want once", got)
	}
	n.pause(time.Millisecond)
	until(t, "the pause has ended", func() bool { return reported.Load() == 2 })
}
