//go:build unix

package replica

import (
	"errors"
	"os"
	"testing"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
	"resonate/merkle"
	"resonate/syncproto"
)

// TestPeerCannotWriteOrDeleteThroughASymlink has a peer write and delete through a symlink.
func TestPeerCannotWriteOrDeleteThroughASymlink(t *testing.T) {
	level.E2E(t)
	for _, row := range []struct {
		name string
		race bool // the link comes to be in the instant of the operation
		kind merkle.Kind
	}{
		{"a file below a link", false, merkle.File},
		{"a directory below a link", false, merkle.Dir},
		{"a deletion below a link", false, merkle.Tombstone},
		{"a file below what becomes a link", true, merkle.File},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			outside := t.TempDir()
			inside := tree{"precious": "precious"}
			inside.write(t, outside)
			base := tree{"out": "-> " + outside}
			if row.race {
				base = tree{"out/in": "in"}
			}
			n := startNode(t, "n", base)
			l := newLiar(n, 0x11)
			l.meet()
			if row.race {
				n.once("apply.new", func() {
					if err := errors.Join(os.RemoveAll(n.path("out")), os.Symlink(outside, n.path("out"))); err != nil {
						t.Error(err)
					}
				})
			}
			attrs := merkle.Attributes{Kind: row.kind, Mode: 0o755}
			if row.kind == merkle.File {
				attrs = file("evil")
			}
			for _, p := range []string{"out/precious", "out/new"} {
				a := syncproto.Announcement{Path: p, Entry: l.entry(attrs)}
				if row.kind == merkle.File {
					a.Data = []byte("evil")
				}
				l.tells(a)
			}
			l.tells(syncproto.Announcement{Path: "last", Entry: l.entry(file("last")), Data: []byte("last")})
			until(t, "all is taken in", func() bool {
				var idle bool
				n.inLoop(func(r *Replica) {
					idle = r.paths.count(inbound) == 0 && r.paths.count(beingRead) == 0 && r.paths.count(changedHere) == 0
				})
				return idle && n.tree()["last"] == "last"
			})
			if d := readTree(t, outside).diff(inside); d != "" {
				t.Errorf("outside: %s", d)
			}
			if !hasContent(n.tree(), "-> "+outside) {
				safety.Errorf(t, "the link is lost: %v", n.tree())
			}
		})
	}
}
