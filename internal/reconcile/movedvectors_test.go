package reconcile

import (
	"testing"

	"resonate/merkle"
)

func TestMoveKeepsAnUnseenVersionOfItsTarget(t *testing.T) {
	writer, mover := merkle.NodeID{1}, merkle.NodeID{2}
	file := func(content byte, stamp merkle.Stamp) *merkle.Entry {
		return Publish(nil, &merkle.Attributes{Kind: merkle.File, Size: 1, Content: merkle.Hash{content}}, Author{Node: writer, Stamp: stamp})
	}
	for _, row := range []struct {
		name          string
		target, seen  merkle.Stamp // the source has the stamp 20
		deleted, kept bool
	}{
		{"the mover has seen nothing", 10, 0, false, true},
		{"it has seen earlier changes", 10, 9, false, true},
		{"one operation has made both", 20, 9, false, true},
		{"the mover has deleted the target", 10, 9, true, false},
		{"that tombstone is dropped", 10, 10, false, false},
	} {
		source, target := file(1, 20), file(2, row.target)
		var tree merkle.Tree
		tree.Put("d/f", source)
		var stood *merkle.Entry
		if row.deleted {
			stood = Publish(target, nil, Author{Node: mover, Stamp: 25})
		}
		by := Author{Node: mover, Stamp: 30, Behind: Behind(&tree, "d", mover, merkle.Vector{}.With(writer, row.seen))}
		if kept := Merge("e/f", target, Moved(source, stood, by)).Copy != nil; kept != row.kept {
			t.Errorf("%s: the target is kept: %v, want %v", row.name, kept, row.kept)
		}
		if got := Behind(&tree, "d", mover, source.Version.Vector); got != nil {
			t.Errorf("a mover that has seen all is behind %v", *got)
		}
	}
}
