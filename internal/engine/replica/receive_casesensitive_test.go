//go:build linux || freebsd

package replica

import (
	"maps"
	"sync/atomic"
	"testing"

	"resonate/merkle"
	"resonate/syncproto"
)

// These tests are of shortcuts that are off on a disk that ignores case, as under Windows and macOS.

// TestFileMayChangeWhileItsFurtherBundleIsWritten has something happen to one file while a worker writes its bundle.
func TestFileMayChangeWhileItsFurtherBundleIsWritten(t *testing.T) {
	t.Parallel()
	later := func(n *node, l *liar, a merkle.Attributes, data string) {
		l.tells(syncproto.Announcement{Path: "d/b", Entry: l.entry(a), Data: []byte(data)})
		until(n.t, "the later version is applied", func() bool { return n.entry("d/b") != nil })
	}
	for _, row := range []struct {
		name string
		play func(n *node, l *liar)
		want tree
	}{
		{"nothing", func(*node, *liar) {}, tree{"d/b": "two"}},
		{"edited", func(n *node, l *liar) { later(n, l, file("new"), "new") }, tree{"d/b": "new"}},
		{"deleted", func(n *node, l *liar) { later(n, l, merkle.Attributes{Kind: merkle.Tombstone}, "") }, tree{}},
		{"ignored", func(n *node, _ *liar) {
			if _, err := n.replica().Ignore(n.t.Context(), []string{"b"}); err != nil {
				n.t.Fatal(err)
			}
		}, tree{}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			n := startNode(t, "n", nil)
			l := newLiar(n, 0x11)
			l.meetWithoutContents()
			further := l.directoryInPlace(n)
			var writing atomic.Bool
			played := make(chan struct{})
			n.on("build.mkdir", func() error {
				writing.Store(true)
				select {
				case <-played:
				case <-t.Context().Done():
				}
				return nil
			})
			l.tells(further(tree{"b": "two", "c": "three"}))
			until(t, "the bundle is being written", writing.Load)
			n.inLoop(func(r *Replica) {
				if r.awaitRest("d/c") == nil || !r.backlog.busyAt(arriving, func(path string) bool { return path == "d/c" }) {
					t.Error("a script or a lock does not wait for d/c")
				}
			})
			row.play(n, l)
			close(played)
			l.awaitAcks(2)
			want := tree{"d/a": "one", "d/c": "three"}
			maps.Copy(want, row.want)
			eventually(t, "the folder", func() string { return n.tree().diff(want) })
			n.wantNoEcho()
			n.wantNothingTemporary()
		})
	}
}
