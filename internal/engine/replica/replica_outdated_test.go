package replica

import (
	"strings"
	"testing"

	"resonate/syncproto"
)

func TestTooOldReleasesAreRefused(t *testing.T) {
	for _, row := range []struct {
		name    string
		release uint32
		refused bool
	}{
		{"0.7 and earlier, which send no number", 0, true},
		{"0.8", 8, false},
		{"a later release", syncproto.Release + 1, false},
	} {
		t.Run(row.name, func(t *testing.T) {
			n := startNode(t, "n", nil)
			l := newLiar(n, 1)
			h := l.hello()
			h.Release = row.release
			l.send(h)
			if !row.refused {
				l.send(&syncproto.Accept{Folder: h.Folder})
				l.isMet()
				return
			}
			want := "liar runs a resonate that is too old"
			if got := next[*syncproto.Bye](l).Reason; !strings.HasPrefix(got, want) {
				t.Errorf("got the reason %q, want %q", got, want)
			}
		})
	}
}

func TestOutdatedMemberIsNotCalledGone(t *testing.T) {
	if got := remedyForUnavailable(nil, []string{"laptop:docs"}); strings.Contains(got, "forget") || !strings.Contains(got, "upgrade resonate on laptop:docs") {
		t.Errorf("got %q, want the advice to upgrade, and none to remove", got)
	}
}
