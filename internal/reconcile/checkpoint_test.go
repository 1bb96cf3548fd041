package reconcile

import (
	"testing"

	"resonate/merkle"
)

func TestFits(t *testing.T) {
	a, b := merkle.NodeID{1}, merkle.NodeID{2}
	edit := func(before *merkle.Entry, author merkle.NodeID, stamp merkle.Stamp) *merkle.Entry {
		return Publish(before, &merkle.Attributes{Kind: merkle.File, Content: merkle.Hash{byte(stamp)}}, Author{Node: author, Stamp: stamp})
	}
	older := edit(nil, a, 1)
	database := edit(older, a, 2)
	commit := func(before *merkle.Entry, author merkle.NodeID, stamp merkle.Stamp) *merkle.Entry {
		return WithBasis(edit(before, author, stamp), before, database)
	}
	// withContentOf returns b's or a's next version of the database, with the content that stems from another version.
	withContentOf := func(origin *merkle.Entry, author merkle.NodeID) *merkle.Entry {
		e := edit(database, author, 20)
		e.Version.Content = origin.Version.Origin()
		return e
	}
	first := commit(nil, a, 3)
	second, byPeer := commit(first, a, 4), commit(first, b, 5)
	for _, row := range []struct {
		name            string
		log, database   *merkle.Entry
		fits, continues bool
	}{
		{"its database", first, database, true, false},
		{"a reader's checkpoint of an earlier commit", second, withContentOf(first, b), true, true},
		{"the checkpoint of the log that it was begun with", byPeer, withContentOf(first, a), true, true},
		{"the same, after another commit", commit(byPeer, b, 6), withContentOf(first, a), true, true},
		{"the checkpoint of a rival commit", byPeer, withContentOf(second, a), false, false},
		{"the checkpoint of this very log", first, withContentOf(first, b), false, false},
		{"a new file", WithBasis(MarkReplaced(edit(first, b, 5), first, true, nil), first, database), withContentOf(first, a), false, false},
		{"another node's commit", second, edit(database, b, 20), false, false},
		{"an older content that has come back", second, withContentOf(older, b), false, false},
		{"no basis", edit(first, a, 4), database, false, false},
		{"no database", second, nil, false, false},
	} {
		log, err := merkle.DecodeEntry(row.log.Append(nil))
		if err != nil {
			t.Fatal(err)
		}
		if fits, continues := Fits(log, row.database), Continues(log, row.database); fits != row.fits || continues != row.continues {
			t.Errorf("%s: got fits %t, continues %t; want %t, %t", row.name, fits, continues, row.fits, row.continues)
		}
	}
}
