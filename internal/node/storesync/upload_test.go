package storesync_test

import (
	"testing"
)

func TestFileIsNotUploadedIfItsRuleComesFromTheStore(t *testing.T) {
	w := newWorld(t)
	a := w.join("a", ".resonateignore=*.key")
	b := w.join("b", "my.key=private")
	if packs := w.names("packs"); len(packs) != 1 || !b.Status().Uploaded {
		t.Errorf("the store has the packs %q, and b the status %+v; want only a's pack, and nothing left to do", packs, b.Status())
	}
	a.sync()
	a.reports("")
	w.join("c").reports("")
}
