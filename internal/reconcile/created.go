package reconcile

import (
	"strings"

	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// A file that is created after a deletion covers the tombstone, so by its vector it is an edit of the deleted file.
// Version.Created tells the two apart. Versions of earlier releases lack it, and count as edits.

// createdOf returns the creation that the next version of a path inherits from e, which may be nil.
func createdOf(e *merkle.Entry) merkle.Creation {
	if e == nil {
		return merkle.Creation{}
	}
	return e.Version.Created
}

// createdSince reports whether e may stem from a creation that other has not seen.
func createdSince(e, other *merkle.Entry) bool {
	created := e.Version.Created
	return other.Version.Vector.Of(created.Node) < created.Stamp
}

func certainlyCreatedSince(e, other *merkle.Entry) bool {
	return createdSince(e, other) && !e.Version.Created.Uncertain
}

// mayBeOneFile reports whether two versions of a path may be states of the same file.
func mayBeOneFile(a, b *merkle.Entry) bool {
	return Related(a, b) && !createdSince(a, b) && !createdSince(b, a)
}

func isEmptyFile(e *merkle.Entry) bool { return e != nil && e.Kind == merkle.File && e.Size == 0 }

// yieldsAsEmpty reports whether e is an empty new file, which loses to the concurrent version written without a copy.
// It is new if it is as it was created, or has no past in common with the other. A file that was made under an explicit
// lock does not yield, nor does a file of git, or a rollback journal, which SQLite may empty in order to commit.
//
// The rule is not for equal vectors. A node of an earlier release may join the two the other way round, and its result
// has the same vector as this one. All releases then choose between the results by beats, so they converge.
func yieldsAsEmpty(path string, e, written *merkle.Entry) bool {
	if !isEmptyFile(e) || written.Kind != merkle.File || written.Size == 0 || e.Version.Locked != 0 {
		return false
	}
	u, role := appfiles.Of(path, appfiles.ByName)
	isNew := e.Version.Created == merkle.Creation{Component: e.Version.Origin()} || !Related(e, written)
	rollsBack := role == appfiles.Journal && !strings.HasSuffix(path, "-wal")
	return isNew && !sawContent(e, written) && u.Kind != appfiles.Git && !rollsBack
}
