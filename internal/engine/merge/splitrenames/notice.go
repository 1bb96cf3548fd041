package splitrenames

import (
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// A notice tells all nodes that a removed name has returned, or that a user keeps it. Like the note of a move, it is a
// tombstone in reconcile.NotesDir with one more field. So all releases and stores pass it on, and it expires when every
// member has seen it.
type notice struct {
	path    string
	version merkle.Vector // with which the name has returned, or is kept
	remover merkle.NodeID // zero: not known
	kept    bool
}

const noticeField = 4 // of an entry; part of the format

var noticeFormat = wire.Format{Err: merkle.ErrFormat}

// fields encodes or decodes a notice. The numbers are part of the format.
func (n *notice) fields(c *wire.Codec) {
	wire.String(c, 1, &n.path)
	merkle.VectorField(c, 2, &n.version)
	wire.Array(c, 3, n.remover[:])
	wire.Bool(c, 4, &n.kept)
}

// entry returns the notice as it is in the tree.
func (n *notice) entry(by reconcile.Author) (*merkle.Entry, error) {
	tombstone := merkle.Entry{
		Kind:    merkle.Tombstone,
		Version: merkle.Version{Vector: merkle.Vector{{Node: by.Node, Stamp: by.Stamp}}, Author: by.Node, Stamp: by.Stamp},
	}
	return merkle.DecodeEntry(wire.AppendBytes(tombstone.Append(nil), noticeField, wire.Append(nil, n.fields)))
}

// noticeIn returns the notice in an entry of reconcile.NotesDir, if that is a valid one.
func noticeIn(e *merkle.Entry) (n notice, ok bool) {
	err := merkle.Fields(e.Append(nil), func(f wire.Field) error {
		if f.Number == noticeField {
			return noticeFormat.Decode(f.Bytes, n.fields)
		}
		return nil
	})
	return n, err == nil && len(n.version) > 0 && n.path != "" && folder.Allowed(n.path) == nil
}
