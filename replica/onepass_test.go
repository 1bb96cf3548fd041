package replica

import (
	"testing"
	"time"
)

// startPass starts the node of a pass, and waits until it has published what its scan has found.
func startPass(t *testing.T, tr tree) *node {
	n := newNode(t, "n", tr)
	n.o.OnePass = true
	n.start()
	if err := n.r.Load().WaitConnected(t.Context(), ""); err != nil {
		t.Fatal(err)
	}
	return n
}

func TestPassWatchesOnlyForOtherUsers(t *testing.T) {
	t.Parallel()
	n := startPass(t, tree{"dir/old": "1"})
	n.write("dir/late", "2")
	published := func() (has bool) {
		if err := n.r.Load().await(t.Context(), nil, stagePublished); err != nil {
			t.Fatal(err)
		}
		n.inLoop(func(r *Replica) { has = r.tree.Get("dir/late").Live() })
		return has
	}
	n.inLoop(func(r *Replica) { r.scanner.rescanWhenDue(time.Now().Add(2 * DefaultScanInterval)) })
	if published() {
		t.Error("the node of a pass has watched or scanned its folder again")
	}
	if n.r.Load().WatchFolder(); !published() {
		t.Error("another user of the node does not get a change that was made after the scan")
	}
}

func TestWaitFindsLateChangesOfAPeerInAPass(t *testing.T) {
	t.Parallel()
	far, near := startPass(t, tree{"dir/old": "1"}), startNode(t, "near", nil)
	connect(near, far)
	until(t, "the first file", func() bool { return near.has("dir/old", "1") })
	far.write("dir/late", "2")
	if err := near.r.Load().Wait(t.Context(), ""); err != nil || !near.has("dir/late", "2") {
		t.Errorf("the wait has ended with %v, and without the peer's change", err)
	}
}

// The scan may list the objects before a commit, and the refs after it.
func TestPassWatchesWhenARepositoryHasChanged(t *testing.T) {
	t.Parallel()
	n := startPass(t, tree{"r/.git/HEAD": "ref: refs/heads/main\n", "r/.git/objects/00/1": "1", "r/.git/refs/heads/main": "1\n"})
	if n.r.Load().events.Deferred() {
		t.Error("the refs were published without watching for more objects")
	}
}
