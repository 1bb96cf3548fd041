package replica

import (
	"io/fs"
	"os"
	"testing"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/reader"
	"resonate/internal/engine/safety/hold"
	"resonate/internal/folder/index"
	"resonate/merkle"
)

// The file is removed or renamed after a walk has had it read.
func TestFileThatIsGoneAfterItsReadIsNotPublished(t *testing.T) {
	t.Parallel()
	n := startNode(t, "a", tree{"f": "f", "was": "was"})
	holds(t, tree{"f": "f", "was": "was"}, n)
	n.inLoop(func(r *Replica) {
		info, err := r.root.Lstat("was")
		if err != nil {
			t.Fatal(err)
		}
		job := reader.Job{Path: "gone", Size: info.Size, Trigger: changecheck.ByScan, Seen: r.scanner.reports}
		r.paths.setHashing("gone", &hashState{trigger: changecheck.ByScan, info: info})
		if err := os.Remove(n.path("was")); err != nil {
			t.Fatal(err)
		}
		r.scanner.reports++ // the watcher's report was dealt with before the result
		r.scanner.hashed(&reader.Result{Job: job, Info: info, Stable: true, Blocks: merkle.BlockList{}})
		if c := r.at("gone").change; c != nil && c.attrs != nil {
			t.Errorf("%+v is to be published", c.attrs)
		}
	})
	holds(t, tree{"f": "f"}, n)
}

func TestVersionResumesWhenTheFileBeingReadIsGone(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "agreed"}), startNode(t, "b", nil)
	connect(a, b)
	holds(t, tree{"f": "agreed"}, a, b)
	b.inLoop(func(r *Replica) { // as when a change under another node's lock was set aside
		r.paths.setHashing("f", &hashState{trigger: changecheck.ByScan})
		b.remove("f")
		r.dropDisk("f")
		r.approvals.holdChange(&change{path: "f"}, hold.Hold{Reason: index.HeldLocked})
		r.backlog.reinstate("f")
	})
	if err := b.replica().events.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	until(t, "the version waits", func() (waits bool) {
		b.inLoop(func(r *Replica) { waits = r.at("f").is(inbound) && !r.at("f").is(runnable) })
		return waits
	})
	b.inLoop(func(r *Replica) {
		r.scanner.hashed(&reader.Result{Path: "f", Err: fs.ErrNotExist})
	})
	holds(t, tree{"f": "agreed"}, a, b)
}

// readUnsteady must not find the file afterwards, since it has no hashState any more.
func TestFinishedReadEndsTheFilesRest(t *testing.T) {
	t.Parallel()
	n := startNode(t, "a", tree{"f": "f"})
	holds(t, tree{"f": "f"}, n)
	n.inLoop(func(r *Replica) {
		info, err := r.root.Lstat("f")
		if err != nil {
			t.Fatal(err)
		}
		r.paths.setHashing("f", &hashState{trigger: changecheck.ByScan, info: info, until: time.Now().Add(time.Minute)})
		r.paths.mark("f", unsteady)
		r.scanner.hashed(&reader.Result{Path: "f", Size: info.Size, Info: info, Stable: true, Blocks: merkle.BlockList{}})
		r.scanner.readUnsteady(time.Now().Add(2 * time.Minute))
	})
}
