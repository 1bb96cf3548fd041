package replica

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"resonate/internal/engine/disk/changecheck"
)

// startReceiver starts a node that only receives.
func startReceiver(t testing.TB, name string, tr tree) *node {
	t.Helper()
	n := newNode(t, name, tr)
	n.o.Mode = Receive
	n.start()
	return n
}

// locals returns the paths that a node holds because it only receives, in order.
func (n *node) locals() []string {
	n.t.Helper()
	out := []string{}
	for _, h := range n.status().Held {
		if h.Kind == "local" {
			out = append(out, h.Path)
		}
	}
	return out
}

// wantLocals waits until a node holds just these paths because it only receives.
func (n *node) wantLocals(want ...string) {
	n.t.Helper()
	eventually(n.t, "what is held", func() string {
		if got := n.locals(); !slices.Equal(got, want) {
			return fmt.Sprintf("%s holds %q, want %q", n.name, got, want)
		}
		return ""
	})
}

// aged makes files old: what was written as it was read counts as unknown.
func (n *node) aged(paths ...string) {
	n.t.Helper()
	then := time.Now().Add(-time.Hour)
	for _, p := range paths {
		if err := os.Chtimes(n.path(p), then, then); err != nil {
			n.t.Fatal(err)
		}
	}
}

func TestUnchangedHeldFileIsNotReadAgain(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n", tree{"new": "new"})
	n.aged("new")
	n.o.Mode = Receive
	n.start()
	n.wantLocals("new")
	n.inLoop(func(r *Replica) {
		if r.scanner.scanPath("new", changecheck.ByScan); r.at("new").hashing != nil {
			t.Error("a scan has what is held read again, though it did not change")
		}
	})
	n.write("new", "other")
	until(t, "what is held is as it is now", func() (now bool) {
		n.inLoop(func(r *Replica) { now = r.at("new").held != nil && r.at("new").held.attrs.Size == 5 })
		return now
	})
}

// Each file that is deleted with a directory asks whether that directory was listed. A held deletion must count as
// listed.
func TestHeldDirectoryIsListedOnce(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", tree{"d/1": "1", "d/2": "2", "d/3": "3"})
	holds(t, tree{"d/1": "1", "d/2": "2", "d/3": "3"}, n)
	if err := n.end(); err != nil {
		t.Fatal(err)
	}
	n.o.Mode = Receive
	n.start()
	settled(t, n)
	if err := os.RemoveAll(n.path("d")); err != nil {
		t.Fatal(err)
	}
	n.wantLocals("d", "d/1", "d/2", "d/3")
	settled(t, n)
	n.inLoop(func(r *Replica) {
		lost := r.scanner.lostDirs()
		lost.scanAbove("d/1")
		found := r.at("d/3").held.change
		if lost.scanAbove("d/2"); r.at("d/3").held.change != found {
			t.Error("all that is held below a directory was looked through again for one file")
		}
	})
}

func TestHeldFileWithOtherMetadataLeavesNoWork(t *testing.T) {
	t.Parallel()
	n := startReceiver(t, "n", tree{"f": "f"})
	n.wantLocals("f")
	n.inLoop(func(r *Replica) { r.paths.setRepairAt("f", time.Now()) }) // as where the start has found it otherwise than synced
	until(t, "nothing is under way", func() (quiet bool) {
		n.inLoop(func(r *Replica) { quiet = !r.backlog.busy(unsettled) })
		return quiet
	})
}
