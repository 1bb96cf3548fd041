package desk

import "resonate/locking"

// A Note reports an event of one of this node's locks or delegations, for the audit log.
type Note struct {
	locking.Holding
	What  NoteKind
	Given []locking.Scope // for NoteRecalled: the scopes being released
	Cause locking.Cause   // for NoteEnded; Closed means that this node is shutting down
	By    string          // for NoteEnded: who forced it, and why
}

// A NoteKind is the type of a Note.
type NoteKind uint8

// The kinds of notes.
const (
	NoteGranted  NoteKind = iota
	NoteRecalled          // another node asked for part of a delegation, or this node had too many
	NoteEnded
)

// note passes n to Config.Note, if that is set.
func (d *Desk) note(n Note) {
	if d.c.Note != nil {
		d.c.Note(n)
	}
}
