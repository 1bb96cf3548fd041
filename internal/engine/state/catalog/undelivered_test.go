package catalog_test

import (
	"fmt"
	"slices"
	"testing"

	"resonate/internal/reconcile"
	"resonate/internal/test/fixture"
	"resonate/merkle"
)

func TestDeliveredTwinOfAnUndeliveredFileDoesNotCount(t *testing.T) {
	f := fixture.New(t)
	sent, left := f.Sync("sent", "equal"), f.Sync("left out", "equal")
	f.Do(func() {
		cat := f.Catalog
		cat.NoteStoredExcept(left.Version.Stamp, map[string]*merkle.Entry{"left out": left})
		if cat.IsUndelivered("sent", sent) || !cat.IsUndelivered("left out", left) {
			t.Error("the two files are confused")
		}
		cat.PutEntry("sent", fixture.File("edited", f.Folder.Marker.Node, left.Version.Stamp+1))
		if n := cat.Undelivered(); n != 2 {
			t.Errorf("%d changes are only here, want the edit and the file that was left out", n)
		}
	})
}

func TestDeletionCountsOnceAPeerHasHadThePath(t *testing.T) {
	f := fixture.New(t)
	f.Do(func() {
		cat, self := f.Catalog, f.Folder.Marker.Node
		cat.PutEntry("f", fixture.File("new", self, 10))
		cat.PutEntry("f", fixture.File("edited", self, 20))
		cat.PutEntry("f", reconcile.Publish(cat.Tree.Get("f"), nil, reconcile.Author{Node: self, Stamp: 30}))
		for _, row := range []struct {
			known merkle.Stamp
			want  int
		}{{5, 0}, {15, 1}, {25, 1}, {30, 0}} {
			cat.NoteKnown(merkle.Vector{{Node: self, Stamp: row.known}})
			if n, paths := cat.Undelivered(), cat.SomeUndelivered(3); n != row.want || len(paths) != row.want {
				t.Errorf("a peer has all up to %d: got %d and %q, want %d", row.known, n, paths, row.want)
			}
		}
	})
}

func TestUndeliveredFilesAreNamedAfterManyOthersHaveArrived(t *testing.T) {
	f := fixture.New(t)
	f.Do(func() {
		cat := f.Catalog
		for i := range merkle.Stamp(1000) {
			cat.PutEntry(fmt.Sprint(i+1), fixture.File("new", f.Folder.Marker.Node, i+1))
		}
		cat.NoteStored(998)
		if got, want := cat.SomeUndelivered(3), []string{"1000", "999"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
