package replica

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"resonate/control"
	"resonate/internal/level"
)

func (n *node) wait(path string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(n.t.Context(), timeout)
	defer cancel()
	return n.replica().Wait(ctx, path)
}

// waitsInVain has a wait time out, and name a cause: maybe not the first one, if the node was busy with something else.
func (n *node) waitsInVain(path, cause string) {
	n.t.Helper()
	eventually(n.t, "a wait for "+strconv.Quote(path)+" tells its cause, "+cause, func() string {
		if err := n.wait(path, 500*time.Millisecond); !errors.Is(err, control.ErrTimeout) || !strings.Contains(err.Error(), cause) {
			return fmt.Sprint(err)
		}
		return ""
	})
}

func TestWaitReturnsWhenPeersHaveIt(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", nil), startNode(t, "b", nil)
	connect(a, b)
	until(t, "connected", func() bool { return len(a.status().Peers) == 1 })
	for i, row := range []struct{ write, wait string }{{"f", ""}, {"f", "f"}, {"d/e/g", "d"}, {"long", "long"}} {
		content := strings.Repeat(row.write, 1<<(4*i))
		a.write(row.write, content)
		if err := a.wait(row.wait, patience); err != nil {
			t.Fatalf("wait %q: %v", row.wait, err)
		}
		if got := b.tree()[row.write]; got != content {
			t.Errorf("after wait %q: b has %d bytes in %s, want %d", row.wait, len(got), row.write, len(content))
		}
	}
	a.remove("d")
	if err := a.wait("d", patience); err != nil {
		t.Fatalf("wait for a deletion: %v", err)
	}
	if _, there := b.tree()["d/e/g"]; there {
		t.Error("after wait for its deletion, b still has d/e/g")
	}
}

func TestWaitAlone(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n", tree{"f": "f"})
	n.start()
	if err := n.wait("", patience); err != nil { // at once after the start, too
		t.Errorf("wait of a lone node: %v", err)
	}
	if err := n.end(); err != nil {
		t.Fatal(err)
	}
	if err := n.wait("", patience); !errors.Is(err, ErrStopped) {
		t.Errorf("wait of an ended node: got %v, want ErrStopped", err)
	}
}

func TestWaitTimesOut(t *testing.T) {
	level.Soak(t) // the gate has TestWaitNamesWhatHoldsItUp of package sim
	t.Parallel()
	base := files(150, "content")
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, base, a, b)
	if err := a.wait("", patience); err != nil {
		t.Fatal(err)
	}
	w.cut()
	until(t, "a has noticed", func() bool { return len(a.status().Peers) == 0 })
	a.waitsInVain("", "no peer is connected")
	w.restore()
	if err := a.wait("", patience); err != nil {
		t.Errorf("wait after the peer is back: %v", err)
	}
	a.atOnce(func() {
		for i := range 5 {
			a.remove("d" + string(rune('0'+i)))
		}
	})
	a.wantHeld("deleted", 150)
	for _, p := range []string{"", "d1", "d1/f001"} {
		a.waitsInVain(p, "resonate held approve")
	}
	a.write("other", "o")
	if err := a.wait("other", patience); err != nil {
		t.Errorf("wait for another path while changes are held: %v", err)
	}
	if got := b.tree()["other"]; got != "o" {
		t.Errorf("other at b: got %q, want o", got)
	}
}

// TestWaitForAMajority has one of three nodes hang: more than half of them have a change all the same, and who waits
// for all is told for whom.
func TestWaitForAMajority(t *testing.T) {
	t.Parallel()
	a, b, c := startNode(t, "a", nil), startNode(t, "b", nil), startNode(t, "c", nil)
	wires := []*wire{connect(a, b), connect(a, c)}
	a.write("f", "1")
	holds(t, tree{"f": "1"}, a, b, c)
	most := func(path string, timeout time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		return a.replica().WaitMajority(ctx, path)
	}
	goOn, hangs, over := make(chan struct{}), make(chan struct{}), make(chan struct{})
	go func() {
		defer close(over)
		c.inLoop(func(*Replica) { close(hangs); <-goOn })
	}()
	<-hangs
	a.write("f", "2")
	for _, path := range []string{"f", ""} {
		if err := most(path, patience); err != nil {
			t.Errorf("wait %q for most: %v", path, err)
		}
	}
	if got := b.tree()["f"]; got != "2" {
		t.Errorf("b has %q", got)
	}
	a.waitsInVain("f", "c (")
	close(goOn)
	<-over
	if err := a.wait("f", patience); err != nil {
		t.Errorf("wait for all, when c goes on: %v", err)
	}
	for _, w := range wires {
		w.cut()
	}
	until(t, "a is alone", func() bool { return len(a.status().Peers) == 0 })
	if err := most("f", 100*time.Millisecond); !errors.Is(err, control.ErrTimeout) {
		t.Errorf("wait for most, when there is no other: got %v", err)
	}
}
