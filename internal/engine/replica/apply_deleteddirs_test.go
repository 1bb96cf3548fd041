package replica

import (
	"slices"
	"testing"
	"time"

	"resonate/merkle"
	"resonate/syncproto"
)

// TestDirectoryIsGoneLast has a peer delete a directory before what lies in it, as it may where a file has gone
// elsewhere and is still on its way there: another peer hears of the directory last, and does not take what is left in
// it for something that somebody keeps.
func TestDirectoryIsGoneLast(t *testing.T) {
	goneLast(t, startNode(t, "a", tree{"stays": "s"}), "d")
}

// goneLast sees that n tells of the deletion of dir, which is made there, after that of a file in it.
func goneLast(t *testing.T, n *node, dir string) {
	t.Helper()
	until(t, "stays is agreed", func() bool { return n.entry("stays") != nil })
	l, f := newLiar(n, 1), dir+"/f"
	l.meet()
	l.tells(syncproto.Announcement{Path: dir, Entry: l.entry(merkle.Attributes{Kind: merkle.Dir, Mode: 0o755})})
	l.tells(syncproto.Announcement{Path: f, Entry: l.entry(file("f")), Data: []byte("f")})
	until(t, f+" is agreed", func() bool { return n.entry(f).Live() })
	other := newLiar(n, 2)
	timer := time.AfterFunc(maxWait, func() { other.conn.Close() })
	defer timer.Stop()
	other.meet()
	until(t, "the other is there", func() bool { return len(n.status().Peers) == 2 })
	l.tells(syncproto.Announcement{Path: "never comes", Entry: l.entry(file("never comes"))})
	for _, path := range []string{dir, f} {
		l.tells(syncproto.Announcement{Path: path, Entry: l.entry(merkle.Attributes{Kind: merkle.Tombstone})})
		until(t, path+" is deleted", func() bool {
			n.inLoop(func(r *Replica) { r.backlog.deletionOrder.release(path) }) // as a lock does; else it follows the new file
			return !n.entry(path).Live()
		})
	}
	var gone []string
	for !slices.Contains(gone, dir) {
		for _, a := range next[*syncproto.Announcements](other).List {
			if !a.Entry.Live() {
				gone = append(gone, a.Path)
			}
		}
	}
	if !slices.Contains(gone, f) {
		t.Errorf("deletions were reported of %q, want that of %s first", gone, f)
	}
}
