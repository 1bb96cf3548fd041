package reconcile

import (
	"testing"

	"resonate/merkle"
)

// TestEditsInPlace has a file be created, replaced and edited. A node that skips the replacement must not take the last
// version for an edit.
func TestEditsInPlace(t *testing.T) {
	node := merkle.NodeID{1}
	next := func(synced *merkle.Entry, stamp merkle.Stamp, other bool, horizon merkle.Vector) *merkle.Entry {
		have := &merkle.Attributes{Kind: merkle.File, Size: 1, Content: merkle.Hash{byte(stamp)}}
		e := MarkReplaced(Publish(synced, have, Author{Node: node, Stamp: stamp}), synced, other, horizon)
		decoded, err := merkle.DecodeEntry(e.Append(nil))
		if err != nil {
			t.Fatal(err)
		}
		return decoded
	}
	created := next(nil, 1, true, nil)
	replaced := next(created, 2, true, nil)
	edited := next(replaced, 3, false, nil)
	if EditsInPlace(created, replaced) || EditsInPlace(created, edited) {
		t.Error("a replacement passes for an edit")
	}
	if !EditsInPlace(replaced, edited) || !EditsInPlace(created, next(created, 2, false, nil)) {
		t.Error("an edit passes for a replacement")
	}
	if late := next(edited, 4, false, replaced.Version.Vector); late.Version.Replaced != (merkle.Component{}) {
		t.Error("a replacement that every member has seen is still passed on")
	}
}
