package replica

import "resonate/internal/folder/index"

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

	bursts            heldBursts
	generationChecked generationCheck
	heldForDisk       int              // files that reportMissingDisk has yet to report
	diskReason        index.HoldReason // of the last of them
}
