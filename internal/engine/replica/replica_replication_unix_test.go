//go:build unix

package replica

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/pkg/fs/safefs"
)

func TestLinksAreUnstorableOnADiskWithoutThem(t *testing.T) {
	t.Parallel()
	files := tree{"d/f": "1", "d/link": "-> f"}
	a, b, c := startNode(t, "a", files), newNode(t, "b", nil), startNode(t, "c", nil)
	for _, label := range []safefs.Label{"unstorable.probe", "apply.symlink"} {
		b.on(label, func() error { return syscall.EPERM })
	}
	b.start()
	connect(a, b)
	connect(b, c)
	settled(t, a, b, c)
	if diff := c.tree().diff(a.tree()); diff != "" {
		t.Errorf("behind the disk without links: %s", diff)
	}
	side, err := b.replica().AfterPass(t.Context(), a.replica().Node().String(), time.Now())
	want := []control.PassDifference{{Path: "d/link", Kind: "refused", Cause: folder.ErrNoSymlinks.Error()}}
	if err != nil || !slices.Equal(side.Differences, want) {
		t.Errorf("got %+v, %v, want %+v", side.Differences, err, want)
	}
	if w, err := a.replica().Why(t.Context(), control.WhyQuery{Path: "d/link"}); err != nil || w.Peers[0].Has != "no" {
		t.Errorf("why: got %+v, %v, want no copy", w.Peers, err)
	}
}
