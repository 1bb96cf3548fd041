package reconcile

// A NoteKind says what a note records. Only a whole move is followed. The numbers are part of the format.
type NoteKind uint8

// The kinds of notes.
const (
	// Whole is a move that was published as one operation.
	Whole NoteKind = iota
	// InParts is a move that is published as deletions and creations.
	InParts
	// FormerName says under which name peers may have the content of a file that its mover has not downloaded.
	FormerName
	// KeptBoth says that a user wants both names of a Split.
	KeptBoth
	// Over is the rename of a file that was published as a deletion and a new version, mostly one over another file.
	Over
)

// PlainNote returns a note of any kind but Whole, or nil if a note cannot have these names.
func PlainNote(kind NoteKind, from, to string, by Author) *MoveNote {
	n := ExactNote(from, to, Author{Node: by.Node, Stamp: by.Stamp, Token: by.Token})
	n.Kind = kind
	if !n.encode(tombstoneAfter(nil, Author{Node: by.Node, Stamp: by.Stamp}).Version) || n.check() != nil {
		return nil
	}
	return n
}
