package replica

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
	"resonate/merkle"
)

// stopClock makes a node's wall clock stand still long ago, so that its stamps come from its state alone.
func (n *node) stopClock() {
	n.tune = func(r *Replica) { r.catalog.Stamps.Clock = func() time.Time { return time.Unix(1, 0) } }
}

// The clock is stopped, so it cannot help. After a mere kill the node continues with the very next stamp, because
// people read stamps as times.
func TestNoStampIsIssuedTwiceAfterACrash(t *testing.T) {
	t.Parallel()
	a := newNode(t, "a", nil)
	a.stopClock()
	a.o.BootID = "first"
	a.start()
	var last, reserved merkle.Stamp
	publish := func(content string) merkle.Stamp {
		a.write("f", content)
		until(t, "published", func() bool { e := a.entry("f"); return e != nil && e.Version.Stamp > last })
		a.inLoop(func(r *Replica) { last, reserved = r.catalog.Stamps.Last(), r.catalog.Stamps.Reserved() })
		return a.entry("f").Version.Stamp
	}
	publish("1")
	for _, content := range []string{"2", "3"} {
		before := last
		a.kill()
		a.start()
		if got := publish(content); got <= before || got > before+10 { // a file may be found half written
			t.Errorf("stamp after a kill: got %d, want one right after %d", got, before)
		}
	}
	before := reserved
	a.kill()
	a.o.BootID = "second"
	a.start()
	if got := publish("4"); got <= before {
		t.Errorf("stamp after a loss of power: got %d, want above what was reserved, %d", got, before)
	}
}

// copyState copies a node's state directory.
func copyState(t testing.TB, from, to string) {
	t.Helper()
	if err := errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(from))); err != nil {
		t.Fatal(err)
	}
	keys, _ := filepath.Glob(filepath.Join(to, "resonate", "*", "key"))
	for _, k := range keys {
		if err := os.Chmod(k, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestEditAfterARestoredStateIsNotLost(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	for _, row := range []struct {
		name      string
		connected bool // before the next edit
	}{{"a peer tells first", true}, {"edited before a peer tells", false}} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := newNode(t, "a", tree{"f": "1"}), startNode(t, "b", nil)
			a.stopClock()
			a.start()
			w := connect(a, b)
			holds(t, tree{"f": "1"}, a, b)
			w.cut()
			backup := filepath.Join(t.TempDir(), "backup")
			if err := a.end(); err != nil {
				t.Fatal(err)
			}
			copyState(t, a.o.StateHome, backup)
			a.start()
			w.restore()
			for _, c := range []string{"2", "3"} {
				a.write("f", c)
				holds(t, tree{"f": c}, a, b)
			}
			w.cut()
			seen := b.entry("f").Version.Stamp
			if err := a.end(); err != nil {
				t.Fatal(err)
			}
			copyState(t, backup, a.o.StateHome)
			a.start()
			if row.connected {
				w.restore()
				until(t, "connected", func() bool { return len(b.status().Peers) == 1 })
				tr := sameFolders(t, a, b)
				if tr["f"] != "3" {
					t.Errorf("after the restored state met the peer: got %v, want 3", tr)
				}
				a.write("f", "4")
				eventually(t, "the edit is at b", func() string { return b.tree().diff(a.tree()) })
				if e := b.entry("f"); e.Version.Stamp <= seen {
					t.Errorf("stamp of the edit: got %d, want above %d, which b has seen", e.Version.Stamp, seen)
				}
				if got := sameFolders(t, a, b)["f"]; got != "4" {
					t.Errorf("f: got %q, want 4", got)
				}
				return
			}
			a.write("f", "other")
			settled(t, a)
			w.restore()
			eventually(t, "both are equal", func() string { return b.tree().diff(a.tree()) })
			sameFolders(t, a, b)
			for _, c := range []string{"other", "3"} { // one of them may look as if it had seen the other
				if !a.keeps(c) && !b.keeps(c) {
					safety.Errorf(t, "%q is lost: %v, histories %v and %v", c, a.tree(), a.history(), b.history())
				}
			}
		})
	}
}

// People read stamps as times, so repeated restarts must not push them into the future.
func TestStampsFollowTheClockAfterCleanRestarts(t *testing.T) {
	n := startNode(t, "a", nil)
	for range 4 {
		before := n.entry("f")
		n.write("f", time.Now().String())
		until(t, "the change is agreed", func() bool { e := n.entry("f"); return e != nil && (before == nil || e.Hash() != before.Hash()) })
		if ahead := time.Until(time.UnixMicro(int64(n.entry("f").Version.Stamp))); ahead > 0 {
			t.Errorf("the stamp is %v ahead of the clock", ahead)
		}
		n.end()
		n.start()
	}
}
