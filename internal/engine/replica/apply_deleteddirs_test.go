package replica

import (
	"slices"
	"testing"
	"time"

	"resonate/merkle"
	"resonate/syncproto"
)

// A node relays the deletion of a directory while the deletions of its files are still arriving. The next peer must
// hear of the directory last, or it would take the remaining files for ones that somebody has kept.
func TestDirectoryDeletionIsForwardedAfterItsContents(t *testing.T) {
	checkDirDeletedLast(t, startNode(t, "a", tree{"stays": "s"}), "d")
}

// checkDirDeletedLast creates dir, and checks that n announces its deletion after that of a file in it.
func checkDirDeletedLast(t *testing.T, n *node, dir string) {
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
