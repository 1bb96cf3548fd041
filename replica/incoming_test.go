package replica

import (
	"testing"
	"time"

	"resonate/merkle"
	"resonate/syncproto"
)

// noContents is a peer that has nothing of what it is asked for.
type noContents struct{}

func (noContents) OpenContent(string, merkle.Hash) (syncproto.Content, error) {
	return nil, syncproto.ErrGone
}

func (noContents) List(string, merkle.Hash) (merkle.BlockList, error) { return nil, syncproto.ErrGone }

// TestVersionGivesWayToOneOfEqualVector has a peer tell two outcomes of one conflict, as happens where three nodes join
// versions in different orders. It has the content of the second alone.
func TestVersionGivesWayToOneOfEqualVector(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", nil)
	l := newLiar(a, 1)
	l.meet()
	go func() {
		for s, err := l.end.AcceptBlocks(t.Context()); err == nil; s, err = l.end.AcceptBlocks(t.Context()) {
			go syncproto.Serve(s, noContents{})
		}
	}()
	first := l.entry(file("replaced"))
	l.tells(syncproto.Announcement{Path: "f", Entry: first})
	second := l.entry(file("stays")).WithVersion(first.Version)
	l.tells(syncproto.Announcement{Path: "f", Entry: second, Data: []byte("stays")})
	eventually(t, "the second version", func() string { return a.tree().diff(tree{"f": "stays"}) })
}

func TestAskAgainAfter(t *testing.T) {
	for _, row := range []struct {
		tries        int
		missed, want time.Duration
	}{{1, 0, 40 * time.Millisecond}, {7, 3 * time.Second, time.Second}, {20, 40 * time.Second, 5 * time.Second}, {99, time.Hour, time.Minute}} {
		if got := askAgainAfter(row.tries, row.missed); got != row.want {
			t.Errorf("after %d tries in %v: got %v, want %v", row.tries, row.missed, got, row.want)
		}
	}
}
