package reconcile

import "resonate/merkle"

// A node that joins a folder does not announce its version of a path that the folder has. It takes the folder's version
// as it is, without joining the two. So no other node has anything to decide, whatever its release. Only the earlier
// date of an equal file is sent.

// giveWay returns the plan by which theirs takes the name of mine, which a joining node has brought. A directory gets
// no copy here: the caller renames it, with its contents.
func giveWay(path string, mine, theirs *merkle.Entry) Plan {
	if TakesDate(theirs, mine) {
		return Plan{Entry: joinDated(theirs, mine)}
	}
	if !needsCopy(theirs, mine) || yieldsAsEmpty(path, mine, theirs) {
		return Plan{Entry: theirs}
	}
	return Plan{Entry: theirs, Copy: mine, CopyPath: ConflictPath(path, mine)}
}
