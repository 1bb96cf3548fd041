package replica

import (
	"maps"
	"slices"
	"testing"

	"resonate/merkle"
	"resonate/syncproto"
)

// noContents is a peer that has nothing of what it is asked for.
type noContents struct{}

func (noContents) OpenContent(string, merkle.Hash) (syncproto.Content, error) {
	return nil, syncproto.ErrGone
}

func (noContents) List(string, merkle.Hash) (merkle.BlockList, error) { return nil, syncproto.ErrGone }

// meetWithoutContents is meet for a peer that serves no content.
func (l *liar) meetWithoutContents() {
	l.meet()
	ctx := l.t.Context()
	go func() {
		for s, err := l.end.AcceptBlocks(ctx); err == nil; s, err = l.end.AcceptBlocks(ctx) {
			go syncproto.Serve(s, noContents{})
		}
	}()
}

// TestVersionGivesWayToOneOfEqualVector has a peer tell two outcomes of one conflict, as happens where three nodes join
// versions in different orders. It has the content of the second alone.
func TestVersionGivesWayToOneOfEqualVector(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", nil)
	l := newLiar(a, 1)
	l.meetWithoutContents()
	first := l.entry(file("replaced"))
	l.tells(syncproto.Announcement{Path: "f", Entry: first})
	second := l.entry(file("stays")).WithVersion(first.Version)
	l.tells(syncproto.Announcement{Path: "f", Entry: second, Data: []byte("stays")})
	eventually(t, "the second version", func() string { return a.tree().diff(tree{"f": "stays"}) })
}

// TestSuccessorGoesBeforeAConflict has a conflict wait for the synced content, which the disk lacks and no peer has.
// Then a version comes that replaces the agreed one. The conflict is then one with that version.
func TestSuccessorGoesBeforeAConflict(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", tree{"f": "agreed"})
	settled(t, a)
	synced := a.entry("f")
	a.inLoop(func(r *Replica) {
		a.remove("f")
		r.dropDisk("f")
	})
	l := newLiar(a, 1)
	l.meetWithoutContents()
	l.tells(syncproto.Announcement{Path: "f", Entry: l.entry(file("rival")), Data: []byte("rival")})
	until(t, "the conflict waits for the agreed content", func() (waits bool) {
		a.inLoop(func(r *Replica) { waits = len(r.at("f").incoming) == 2 })
		return waits
	})
	next := l.entry(file("successor"))
	third := merkle.NodeID{3}
	next.Version = merkle.Version{Vector: synced.Version.Vector.With(third, 1), Author: third, Stamp: 1}
	l.tells(syncproto.Announcement{Path: "f", Entry: next, Data: []byte("successor")})
	until(t, "both contents are in the folder", func() bool {
		return slices.Equal(slices.Sorted(maps.Values(a.tree())), []string{"rival", "successor"})
	})
}
