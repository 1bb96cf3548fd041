package reconcile

import (
	"cmp"
	"slices"

	"resonate/merkle"
)

// A change that was made without seeing another version is rebased by the node that holds the path's lock. The result
// has seen both, so no other node has to decide.

// Base returns the common base of theirs and the last of before, which is sorted oldest first. It returns nil if the
// base is unknown or not a file. The base is the newest of before that theirs has seen, provided that it includes
// everything that both sides have seen. With an older base, a merge would bring back what one side has reverted since.
func Base(before []*merkle.Entry, theirs *merkle.Entry) *merkle.Entry {
	if joint := jointBase(before, theirs); joint != nil {
		return joint
	}
	e, content := newestSeen(before, theirs)
	if content == nil {
		return nil
	}
	mine := before[len(before)-1]
	common := mine.Version.Vector.Meet(theirs.Version.Vector)
	if e.Kind != merkle.File || content.Kind != merkle.File || !content.Version.Vector.Covers(common) {
		return nil
	}
	if movedOver(theirs, content) || movedOver(mine, content) {
		return nil
	}
	if mine.Kind == merkle.File && merkle.SameContent(mine, theirs) {
		content = mine // both sides have arrived at it independently
	}
	if content == e {
		return e
	}
	base := &merkle.Entry{Attributes: e.Attributes, Version: content.Version}
	base.Size, base.MTime, base.Content = content.Size, content.MTime, content.Content
	return base
}

// newestSeen returns the newest of before that theirs has seen, and the newest whose content it has seen. Not every
// replaced version is kept, so the second may have to stand for the first. The metadata of theirs then win, as they do
// in Merge.
func newestSeen(before []*merkle.Entry, theirs *merkle.Entry) (whole, content *merkle.Entry) {
	for _, e := range slices.Backward(before) {
		if content == nil && sawContent(theirs, e) {
			content = e
		}
		if theirs.Version.Vector.Covers(e.Version.Vector) {
			return e, content
		}
	}
	return content, content
}

// movedOver reports whether e is another file with the content of base, that a user has renamed over it. A merge would
// take it for unchanged, and drop the only name that it has left. A file that was edited back has a later mtime.
func movedOver(e, base *merkle.Entry) bool {
	return merkle.SameContent(e, base) && e.Version.Origin() != base.Version.Origin() && e.MTime <= base.MTime
}

// Related reports whether two versions may have a common ancestor: both include changes of the same node.
func Related(a, b *merkle.Entry) bool { return len(a.Version.Vector.Meet(b.Version.Vector)) > 0 }

// Before returns the merge bases to remember when the version changed is replaced: that version and its predecessors,
// up to most in all. Versions older than one that every member has seen are dropped, since no new change can be based
// on them. If there are too many, the second oldest is dropped: the oldest is a base for the most changes, and the
// newest are the best bases.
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

// Rebase returns a new version with the attributes have, which has seen both the synced version mine and the peer's
// version theirs. It keeps what mine has not seen of the gaps of theirs.
func Rebase(mine, theirs *merkle.Entry, have *merkle.Attributes, by Author) *merkle.Entry {
	e := &merkle.Entry{Attributes: *have}
	seen := mine.Version.Vector.Join(theirs.Version.Vector)
	e.Version = merkle.Version{Vector: seen.With(by.Node, by.Stamp), Author: by.Node, Stamp: by.Stamp, Token: by.Token}
	e.Version.Created = cmp.Or(mine.Version.Created, theirs.Version.Created)
	switch {
	case merkle.SameContent(theirs, e):
		e.Version.Content = theirs.Version.Origin()
	case merkle.SameContent(mine, e):
		e.Version.Content = mine.Version.Origin()
	}
	return WithUncertainty(e, joinUncertainties(merkle.Version{Vector: mine.Version.Vector}, theirs.Version))
}

// MergeMetadata returns mine, but takes the mode, owner and extended attributes from theirs where mine has not changed
// them from base. A guessed mode is no change.
func MergeMetadata(base, mine, theirs *merkle.Attributes) merkle.Attributes {
	out := *mine
	if (mine.Mode == base.Mode || mine.ModeGuessed) && !theirs.ModeGuessed {
		out.Mode, out.ModeGuessed = theirs.Mode, false
	}
	if mine.Owner == base.Owner {
		out.Owner = theirs.Owner
	}
	if merkle.SameXattrs(mine.Xattrs, base.Xattrs) {
		out.Xattrs = theirs.Xattrs
	}
	return out
}

// ChangesOnlyMetadata reports whether e is the file base with another mode, owner or extended attributes. An edit of
// base must keep that change.
func ChangesOnlyMetadata(base, e *merkle.Entry) bool {
	return base != nil && e.Kind == merkle.File && base.Content == e.Content && !SameMetadata(&base.Attributes, &e.Attributes)
}

// mayCombine reports whether two concurrent files may be a change of only metadata and an edit. Merge keeps the
// metadata of one of them. Only their base tells which side has changed them, so a node that has it rebases the two.
func mayCombine(a, b *merkle.Entry) bool {
	plain := func(e *merkle.Entry) bool { return e.Live() && e.Kind == merkle.File && e.Link.IsZero() }
	missedMetadata := func(edit, e *merkle.Entry) bool { return sawContent(edit, e) && !sawOperation(edit, e) }
	return plain(a) && plain(b) && a.Content != b.Content && !SameMetadata(&a.Attributes, &b.Attributes) &&
		Concurrent(a, b) && (missedMetadata(a, b) || missedMetadata(b, a))
}

// Combines reports whether the base of two versions shows that one of them has changed only metadata, which must be
// added to the other.
func Combines(base, mine, theirs *merkle.Entry) bool {
	return ChangesOnlyMetadata(base, theirs) || ChangesOnlyMetadata(base, mine) && mayCombine(mine, theirs)
}

// SameMetadata reports whether two files have the same mode, owner and extended attributes.
func SameMetadata(a, b *merkle.Attributes) bool {
	return a.Mode == b.Mode && a.Owner == b.Owner && merkle.SameXattrs(a.Xattrs, b.Xattrs)
}
