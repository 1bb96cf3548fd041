package replica

import (
	"fmt"
	"testing"

	"resonate/internal/folder"
	"resonate/locking"
	"resonate/merkle"
)

// killBeforeCommit kills the node before it next writes down something that it has put in place, and returns a function
// that tells whether that has happened.
func (n *node) killBeforeCommit() (happened func() bool) {
	put := n.once("apply.intent", func() {})
	n.on("commit.sync", func() error {
		if !put() {
			return nil
		}
		n.dead.Store(true)
		return errKilled
	})
	return n.dead.Load
}

// A crash between two commits can bring back a tombstone that all members have dropped. The trees would then differ.
func TestExpiredTombstoneIsDroppedAgainAfterACrash(t *testing.T) {
	base := tree{"f": "content", "g": "content"}
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	connect(a, b)
	holds(t, base, a, b)
	live := a.entry("f")
	b.remove("f")
	holds(t, tree{"g": "content"}, a, b)
	forgotten(t, "f", a, b)
	dead := &merkle.Entry{Kind: merkle.Tombstone, Version: live.Version}
	a.inLoop(func(r *Replica) { r.setSynced("f", dead, nil) })
	if got := a.entry("f"); got != nil {
		t.Errorf("got %v again, want nothing", got.Kind)
	}
	a.inLoop(func(r *Replica) { r.tree.Put("f", dead); r.markChanged("f") })
	settled(t, a)
	a.end()
	a.start()
	if got := a.entry("f"); got != nil {
		t.Errorf("after a restart: got %v again, want nothing", got.Kind)
	}
}

// A node is killed just after it has moved a user's edit aside because of another node's lock.
func TestKillAfterSettingAnEditAsideDeletesNothing(t *testing.T) {
	t.Parallel()
	killAfterSettingAside(t, func(r *Replica, c *change) bool {
		return r.publisher.undoLocked(c, &locking.Claim{Host: "b", Scopes: []locking.Scope{onePath("f")}})
	})
}

func TestKillAfterSettingAnEditAsideUnderALostLockDeletesNothing(t *testing.T) {
	t.Parallel()
	killAfterSettingAside(t, func(r *Replica, c *change) bool { return mountLockHost{r}.MoveAside(c.path) })
}

func killAfterSettingAside(t *testing.T, setAside func(*Replica, *change) bool) {
	base := tree{"f": "agreed", "g": "stays"}
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, base, a, b)
	a.inLoop(func(r *Replica) { // an edit is set aside only while a peer has the synced version
		a.write("f", "edited")
		info, err := r.root.Lstat("f")
		if err != nil {
			t.Error(err)
		}
		attrs := file("edited")
		c := &change{path: "f", attrs: &attrs, disk: folder.DiskOf(info)}
		if !setAside(r, c) {
			t.Error("the edit was not set aside")
		}
		a.dead.Store(true)
	})
	w.cut()
	a.kill()
	a.start()
	settled(t, a)
	w.restore()
	eventually(t, "the agreed version is back, and the edit beside it", func() string {
		if tr := a.tree(); tr["f"] != "agreed" || !hasContent(tr, "edited") {
			return fmt.Sprint(tr)
		}
		return ""
	})
	if tr := sameFolders(t, a, b); tr["f"] != "agreed" || !hasContent(tr, "edited") {
		t.Errorf("got %v", tr)
	}
}
