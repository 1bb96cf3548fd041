package splitrenames

import (
	"testing"

	"resonate/internal/reconcile"
	"resonate/internal/test/fixture"
	"resonate/merkle"
)

// Two nodes have moved one file, and the first has then renamed it again. The note of that expires first.
func TestSplitOutlastsALaterRename(t *testing.T) {
	f := fixture.New(t)
	f.Sync("trip", "content")
	f.Sync("best", "content")
	a, b, notes := merkle.NodeID{1}, merkle.NodeID{2}, new(reconcile.MoveNotes)
	move := func(from, to string, node merkle.NodeID, stamp merkle.Stamp) *reconcile.MoveNote {
		return reconcile.NewNote(&f.Catalog.Tree, from, to, reconcile.Author{Node: node, Stamp: stamp}, nil, nil)
	}
	rename, concurrent := move("new", "trip", a, 2), move("photo", "best", b, 3)
	notes.Put(move("photo", "new", a, 1).Awaiting(concurrent))
	notes.Put(rename)
	notes.Put(concurrent)

	l := New(Config{Self: a, Notes: notes, Catalog: f.Catalog})
	l.Expiring(rename.Entry.Version.Vector)
	notes.Remove(rename.Path)
	if got := l.Below(""); len(got) != 1 || got[0].Old != "trip" || got[0].New != "best" {
		t.Errorf("got %v, want the split of trip and best", got)
	}
}
