//go:build unix

package replica

import (
	"os"
	"strings"
	"testing"
	"time"

	"resonate/internal/test/level"
	"resonate/locking"
)

// The receiver is killed after it has set the mode of a file with two names, one of which is to become a separate file.
// The new mode must not count as a user's change of the other name.
func TestModeSetThroughALinkIsNotPublishedAfterAKill(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	other := strings.Repeat("another file ", 50_000)
	a, b := newNode(t, "a", tree{"f": "base"}), startNode(t, "b", nil)
	a.hardLink("f", "g")
	a.start()
	w := connect(a, b)
	holds(t, tree{"f": "base", "g": "base"}, a, b)
	b.on("fetch.create", func() error { return errKilled }) // the other file comes later
	b.once("apply.chmod", func() {
		b.on("publish.intent", func() error {
			b.dead.Store(true)
			return errKilled
		})
	})
	a.atOnce(func() {
		a.chmod("g", 0o600)
		a.remove("g")
		a.write("g", other)
	})
	until(t, "b is killed", b.dead.Load)
	w.cut()
	b.kill()
	b.on("fetch.create", nil)
	b.on("publish.intent", nil)
	b.start()
	w.restore()
	holds(t, tree{"f": "base", "g": other}, a, b)
	sameFolders(t, a, b)
	if strings.Contains(b.log.String(), "msg=published") {
		t.Error("b has published a change that nobody has made")
	}
}

// A user has written to a file with two names, and the change of the second name waits for a lock. Meanwhile a peer
// changes the mode of the first name.
func TestPeersMetadataDoNotHideAWriteToALink(t *testing.T) {
	level.E2E(t)
	a, b := newNode(t, "a", tree{"f": "base"}), startNode(t, "b", nil)
	a.hardLink("f", "g")
	a.start()
	connect(a, b)
	identical(t, "f=g", a, b)
	id := locking.RequestID{1}
	a.replica().HoldBatch(id, locking.Scope{Kind: locking.OnePath, Path: "g"})
	a.write("f", "written")
	old := time.Now().Add(-time.Hour) // so that a look trusts the record
	if err := os.Chtimes(a.path("f"), old, old); err != nil {
		t.Fatal(err)
	}
	until(t, "f has come", func() bool { return b.tree()["f"] == "written" && b.entry("f").MTime == old.UnixNano() })
	if err := os.Chmod(b.path("f"), 0o600); err != nil {
		t.Fatal(err)
	}
	until(t, "its mode has come back", func() bool { return a.entry("f").Mode == 0o600 })
	a.replica().DropBatch(id)
	holds(t, tree{"f": "written", "g": "written"}, a, b)
}
