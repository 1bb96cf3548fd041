package catalog_test

import (
	"testing"

	"resonate/merkle"
	"resonate/replica/internal/fixture"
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
