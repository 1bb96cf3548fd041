//go:build unix

package replica

import (
	"os"
	"testing"

	"resonate/syncproto"
)

// TestAppliedFileCountsAsOwnWriteUntilItIsEdited is the rule by which the watcher passes over what was put in place.
func TestAppliedFileCountsAsOwnWriteUntilItIsEdited(t *testing.T) {
	needsLinux(t, "events that tell a rename into the folder from a write")
	t.Parallel()
	n := startNode(t, "n", nil)
	settled(t, n) // a scan that finds the file would forget who has put it there
	l := newLiar(n, 0x11)
	l.meet()
	l.tells(syncproto.Announcement{Path: "f", Entry: l.entry(file("x")), Data: []byte("x")})
	next[*syncproto.Ack](l)
	n.inLoop(func(r *Replica) {
		if info, err := os.Lstat(n.path("f")); err != nil || !r.ownWrites.Has("f", r.catalog.CurrentDisk("f").Inode, info) {
			t.Errorf("f is not known as a file that this node has put in place: %v", err)
		}
	})
	n.write("f", "mine now")
	until(t, "the change of an own file is published", func() bool {
		e := n.entry("f")
		return e != nil && e.Version.Author == n.replica().self
	})
}
