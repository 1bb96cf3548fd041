package replica

import (
	"fmt"
	"testing"

	"resonate/internal/control"
	"resonate/internal/test/level"
	"resonate/syncproto"
)

func TestCopyQueryOutsideItsPathEndsTheSession(t *testing.T) {
	t.Parallel()
	l := newLiar(startNode(t, "n", nil), 1)
	l.meet()
	l.send(&syncproto.CopyQuery{ID: 1, Path: "d", After: "e"})
	l.wantEnd("continues outside")
}

func TestLastFileOfALargeDirectoryIsIgnored(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	files := tree{"d/z": "1"}
	for i := range 4200 {
		files[fmt.Sprint("d/", i)] = ""
	}
	a, b := startNode(t, "a", files), startNode(t, "b", nil)
	if _, err := b.replica().Ignore(t.Context(), []string{"z"}); err != nil {
		t.Fatal(err)
	}
	connect(a, b)
	settled(t, a, b)
	eventually(t, "why names the file", func() string {
		if w, err := a.replica().Why(t.Context(), control.WhyQuery{Path: "d"}); err != nil || w.Peers[0].Cause != "it ignores d/z" {
			return fmt.Sprint(w.Peers, err)
		}
		return ""
	})
}
