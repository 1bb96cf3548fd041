package reconcile

import (
	"slices"

	"resonate/merkle"
)

// Nodes that meet in a store share no lock, so both may merge the same two versions. Their next edits then have no
// common version, but they have a common text: the merge. This file makes the bases for them. They are never announced.

// nobody is the author of a joint base. No version has seen it, so it is never taken for an ordinary base.
var nobody = merkle.NodeID{len(merkle.NodeID{}) - 1: 1}

// Joint returns the base for two versions that have both seen a and b, and have nothing else in common. merged must be
// the merge of a and b without a further edit.
func Joint(a, b, merged *merkle.Entry) *merkle.Entry {
	seen := a.Version.Vector.Join(b.Version.Vector)
	return merged.WithVersion(merkle.Version{Vector: seen.With(nobody, 1), Author: nobody, Stamp: 1})
}

func isJoint(e *merkle.Entry) bool { return e != nil && e.Version.Author == nobody }

// jointBase is Base for the results of Joint.
func jointBase(before []*merkle.Entry, theirs *merkle.Entry) *merkle.Entry {
	for _, e := range slices.Backward(before) {
		if mine := before[len(before)-1]; isJoint(e) && !Missed(mine, theirs) && !Missed(theirs, mine) {
			if common := mine.Version.Vector.Meet(theirs.Version.Vector); e.Version.Vector.Equal(common.With(nobody, 1)) {
				return e
			}
		}
	}
	return nil
}

// EqualBase returns the base to remember if theirs has arrived at the content of mine independently, or else nil. Its
// author may edit it before it hears of mine.
func EqualBase(mine, theirs *merkle.Entry) *merkle.Entry {
	if !mine.Live() || mine.Kind != merkle.File || !merkle.SameContent(mine, theirs) || !Related(mine, theirs) {
		return nil
	}
	if sawContent(mine, theirs) || sawContent(theirs, mine) {
		return nil
	}
	return Joint(theirs, theirs, theirs)
}
