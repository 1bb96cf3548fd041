package reconcile

import "resonate/merkle"

// keepsMetadata returns plan, the result of merging mine and theirs, unless its winner would only take metadata away.
// That happens if two nodes have each got the same file or directory by other means, and one of the disks stores no
// modes or attributes. Then the version wins that has them.
//
// A node of an earlier release joins the two the other way round. Both results have the same vector, so Merge chooses
// between them, alike on all nodes.
func keepsMetadata(plan Plan, mine, theirs *merkle.Entry) Plan {
	if !mine.Live() || !theirs.Live() || hasPlainMetadata(mine) == hasPlainMetadata(theirs) {
		return plan
	}
	if Related(mine, theirs) || !Concurrent(mine, theirs) || !merkle.SameContent(mine, theirs) {
		return plan
	}
	if hasPlainMetadata(mine) {
		return Plan{Entry: join(theirs, mine)}
	}
	return Plan{Entry: join(mine, theirs)}
}

// hasPlainMetadata reports whether e has only the metadata that a disk without modes and attributes shows.
func hasPlainMetadata(e *merkle.Entry) bool {
	usual := e.Kind == merkle.File && (e.Mode == 0o644 || e.Mode == 0o444) || e.Kind == merkle.Dir && e.Mode == 0o755
	return usual && len(e.Xattrs) == 0 && e.Link.IsZero() && e.Owner == ""
}
