package replica

import "resonate/internal/folder/index"

// Not every difference on disk is an edit that the user wants on all machines. An rm -rf in the wrong directory,
// ransomware, a restored backup and a failing disk all look like edits. So a suspicious local change is held: it stays
// on this disk but does not enter the tree, and peers keep the synced version. A local change is in one of these
// states:
//
//	found     The scanner has recorded it. approvals_triage.go judges it, one path at a time.
//	accepted  It waits for the publisher. Deletions and rewrites are first counted together, and are held
//	          if they are too many (approvals_burst.go).
//	held      It waits for the user. An approval makes it accepted, and a revert starts to undo it
//	          (approvals_held.go). Package hold lists the reasons, some of which need no user.
//	undoing   The synced version is being fetched. The change stays held until that version replaces the
//	          local file, which goes to the history.
//
// These invariants hold:
//
//   - A hold is stored in the index, so a restart does not publish the change. The change itself is not stored:
//     the first scan finds it again.
//   - A git repository or a database is held as a whole (approvals_units.go).
//   - An undo never discards new work. If the user saves new content meanwhile, the undo of that path is canceled.
//
// The other approvals_ files each handle one cause of a hold, or another outcome of the judging.

// approvals decides which of the changes that the scanner has found may be published. It owns the held changes: those
// of a burst, a restored backup, a damaged file or a receive-only node.
//
// It may hold, release and undo changes, set a user's file aside, and record an equal file under a peer's version. It
// publishes nothing.
type approvals struct {
	*ledger
	planner *planner
	applier *applier
	scanner *scanner
	backlog *backlog

	// bursts has the sizes of the held bursts: see approvals_shrunk.go.
	bursts            heldBursts
	generationChecked generationCheck
	// heldForDisk counts the changed files that are held back because a disk may have dropped out or returned, and that
	// are not reported yet.
	heldForDisk int
	// diskReason is why the last file that heldForDisk counts was held back.
	diskReason index.HoldReason
}
