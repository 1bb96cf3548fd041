package reconcile

import (
	"cmp"

	"resonate/merkle"
)

// joinEqual returns plan, the result of merging mine and theirs, unless two nodes have each got the same file or
// directory by other means.
//
//   - If one of the modes is a guess, the other version wins.
//   - If one of the disks stores no modes or attributes, the version wins that has them.
//   - If at most the mtimes differ and an author is away, the version wins that was published first. It has come
//     through a store, a disk or a third node, so its author may change it without having heard of the other.
//
// A node of an earlier release may join the two the other way round. Both results have the same vector, so Merge
// chooses between them, alike on all nodes.
func joinEqual(plan Plan, mine, theirs *merkle.Entry, authorAway bool) Plan {
	if !mine.Live() || !theirs.Live() || !merkle.SameContent(mine, theirs) {
		return plan
	}
	if Related(mine, theirs) || !Concurrent(mine, theirs) {
		return plan
	}
	order := cmp.Or(compareBool(mine.ModeGuessed, theirs.ModeGuessed), compareBool(hasPlainMetadata(mine), hasPlainMetadata(theirs)))
	if authorAway && sameButMTime(mine.Attributes, theirs.Attributes) {
		order = cmp.Compare(mine.Version.Stamp, theirs.Version.Stamp)
	}
	switch {
	case order < 0:
		return Plan{Entry: join(mine, theirs)}
	case order > 0:
		return Plan{Entry: join(theirs, mine)}
	}
	return plan
}

func sameButMTime(a, b merkle.Attributes) bool {
	a.MTime = b.MTime
	return same(&a, &b)
}

// hasPlainMetadata reports whether e has only the metadata that a disk without modes and attributes shows.
func hasPlainMetadata(e *merkle.Entry) bool {
	usual := e.Kind == merkle.File && (e.Mode == 0o644 || e.Mode == 0o444) || e.Kind == merkle.Dir && e.Mode == 0o755
	return usual && len(e.Xattrs) == 0 && e.Link.IsZero() && e.Owner == ""
}
