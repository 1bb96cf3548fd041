package reconcile

import (
	"slices"

	"resonate/merkle"
)

// A change that was made without having seen another version is rebased by who has the lock of the path: what comes of it has seen both,
// and no other node has to decide.

// Base returns what a version and the last of the versions before, the oldest of which is first, were both made of, where it is a file; nil: it is
// not known. It is the newest of before that theirs was made in knowledge of, if that holds all that both know: of an older one a merge would undo what
// one side has taken back since.
func Base(before []*merkle.Entry, theirs *merkle.Entry) *merkle.Entry {
	var content *merkle.Entry // the newest that theirs was made in knowledge of, whatever of its metadata changed since
	for _, e := range slices.Backward(before) {
		if content == nil && knewContent(theirs, e) {
			content = e
		}
		if !theirs.Version.Vector.Covers(e.Version.Vector) {
			continue
		}
		common := before[len(before)-1].Version.Vector.Meet(theirs.Version.Vector)
		if content == nil || e.Kind != merkle.File || content.Kind != merkle.File || !content.Version.Vector.Covers(common) {
			return nil
		}
		if content == e {
			return e
		}
		base := &merkle.Entry{Attributes: e.Attributes, Version: content.Version}
		base.Size, base.MTime, base.Content = content.Size, content.MTime, content.Content
		return base
	}
	return nil
}

// Related tells whether two versions may have come of one: some node's changes are in both.
func Related(a, b *merkle.Entry) bool { return len(a.Version.Vector.Meet(b.Version.Vector)) > 0 }

// Before returns what is to be remembered when a version is changed: up to most versions that lead to it, and itself. Those that are older
// than one that every member has seen are not needed, for nobody makes a change any more that has not seen that. Of too many the second
// oldest goes: the oldest serves most, the newest serve best.
func Before(before []*merkle.Entry, changed *merkle.Entry, horizon merkle.Vector, most int) []*merkle.Entry {
	out := append(before[:len(before):len(before)], changed)
	for i := len(out) - 1; i > 0; i-- {
		if horizon.Covers(out[i].Version.Vector) {
			out = out[i:]
			break
		}
	}
	for len(out) > most {
		out = append(out[:1:1], out[2:]...)
	}
	return out
}

// Rebase returns the version that follows from finding have, in which what is agreed here and a peer's version have both been seen to.
func Rebase(mine, theirs *merkle.Entry, have *merkle.Attributes, by Author) *merkle.Entry {
	e := &merkle.Entry{Attributes: *have}
	seen := mine.Version.Vector.Join(theirs.Version.Vector)
	e.Version = merkle.Version{Vector: seen.With(by.Node, by.Stamp), Author: by.Node, Stamp: by.Stamp, Token: by.Token}
	switch {
	case merkle.SameContent(theirs, e):
		e.Version.Content = theirs.Version.Origin()
	case merkle.SameContent(mine, e):
		e.Version.Content = mine.Version.Origin()
	}
	return e
}

// MergeMetadata returns mine with those of theirs of mode, owner and extended attributes that differ from base where mine does not.
func MergeMetadata(base, mine, theirs *merkle.Attributes) merkle.Attributes {
	out := *mine
	if mine.Mode == base.Mode {
		out.Mode = theirs.Mode
	}
	if mine.Owner == base.Owner {
		out.Owner = theirs.Owner
	}
	if merkle.SameXattrs(mine.Xattrs, base.Xattrs) {
		out.Xattrs = theirs.Xattrs
	}
	return out
}

// SameMetadata tells whether two files have the same mode, owner and extended attributes.
func SameMetadata(a, b *merkle.Attributes) bool {
	return a.Mode == b.Mode && a.Owner == b.Owner && merkle.SameXattrs(a.Xattrs, b.Xattrs)
}
