package replica

import (
	"os"
	"testing"
	"time"
)

// TestOwnTimeIsNoEvent holds that the event of a directory whose mtime was set here is told from one of something done in it: to look
// for what is gone costs as much as there is in it.
func TestOwnTimeIsNoEvent(t *testing.T) {
	n := startNode(t, "a", tree{"d/f": "content"})
	eventually(t, "the directory to be recorded", func() (why string) {
		n.inLoop(func(r *Replica) {
			if rec := r.recordAt("d"); rec == nil || r.tree.Get("d/f") == nil {
				why = "not yet"
			}
		})
		return why
	})
	n.inLoop(func(r *Replica) {
		same := func() bool {
			info, err := r.root.Lstat("d")
			if err != nil {
				t.Fatal(err)
			}
			return r.timedHere("d", info)
		}
		if same() {
			t.Error("before its mtime was set here, the directory passes for one of which it was")
		}
		r.record("d").setHint(time.Unix(1_700_000_000, 0).UnixNano())
		r.setHint("d")
		if !same() {
			t.Error("after its mtime was set here, the directory does not pass for one of which it was")
		}
		if err := os.Remove(n.path("d/f")); err != nil {
			t.Fatal(err)
		}
		if same() {
			t.Error("after something was removed from it, the directory still passes for one as it was left")
		}
	})
}

// TestTimedAfterASwap has two directories change places just before the mtime of one is set here: what is gone from either is found all the same.
func TestTimedAfterASwap(t *testing.T) {
	a, b := startNode(t, "a", tree{"d/one": "1", "f/two": "2"}), startNode(t, "b", nil)
	connect(a, b)
	holds(t, tree{"d/one": "1", "f/two": "2"}, a, b)
	b.inLoop(func(r *Replica) {
		b.rename("d", "e")
		b.rename("f", "d")
		b.rename("e", "f")
		for _, dir := range []string{"d", "f"} {
			r.record(dir).setHint(time.Unix(1_700_000_000, 0).UnixNano())
			r.setHint(dir)
		}
	})
	holds(t, tree{"f/one": "1", "d/two": "2"}, a, b)
}
