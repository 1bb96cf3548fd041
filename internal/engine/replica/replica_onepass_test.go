package replica

import (
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"resonate/syncproto"
)

// startPass starts the node of a pass, and waits until it has published what its scan has found.
func startPass(t *testing.T, tr tree) *node {
	n := newNode(t, "n", tr)
	n.runPass()
	return n
}

// runPass is startPass for a node that is made already.
func (n *node) runPass() {
	n.o.OnePass = true
	n.start()
	if err := n.r.Load().WaitFor(n.t.Context(), "", ConnectedPeersIfAny); err != nil {
		n.t.Fatal(err)
	}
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
	remote, local := startPass(t, tree{"dir/old": "1"}), startNode(t, "near", nil)
	connect(local, remote)
	until(t, "the first file", func() bool { return local.has("dir/old", "1") })
	remote.write("dir/late", "2")
	if err := local.r.Load().Wait(t.Context(), ""); err != nil || !local.has("dir/late", "2") {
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

// The scan of a pass has found a version that is gone when the peer asks for it.
func TestPassSendsAFileThatChangedAfterItsScan(t *testing.T) {
	t.Parallel()
	scanned, later := strings.Repeat("1", 2*syncproto.MaxInline), strings.Repeat("2", 3*syncproto.MaxInline)
	for _, c := range []struct {
		name       string
		change     func(*node)
		path, want string
	}{
		{"rewritten", func(n *node) { n.write("dir/log", later) }, "dir/log", later},
		{"renamed", func(n *node) { n.rename("dir/log", "dir/log.1") }, "dir/log.1", scanned},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			pass, peer := startPass(t, tree{"dir/log": scanned, "dir/other": "other"}), startNode(t, "peer", nil)
			c.change(pass)
			connect(pass, peer)
			until(t, "the file as it is now", func() bool { return peer.has(c.path, c.want) && peer.has("dir/other", "other") })
		})
	}
}

func TestPassReportsAFileThatKeepsChanging(t *testing.T) {
	t.Parallel()
	text := func(n int64) string {
		return strings.Repeat("x", 2*syncproto.MaxInline) + strings.Repeat("y", int(n)) + "z"
	}
	pass, peer := startPass(t, tree{"dir/busy": text(0), "dir/other": "other"}), startNode(t, "peer", nil)
	var writes atomic.Int64
	pass.on("serve", func() error { return os.WriteFile(pass.path("dir/busy"), []byte(text(writes.Add(1))), 0o644) })
	connect(pass, peer)
	until(t, "the problem, and the other file", func() bool {
		return strings.Contains(peer.status().Blocked, "dir/busy: "+causeChanging) && peer.has("dir/other", "other")
	})
}
