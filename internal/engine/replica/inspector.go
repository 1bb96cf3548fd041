package replica

import (
	"resonate/internal/engine/inspect/report"
	"resonate/internal/engine/peers/synccheck"
)

// The inspector answers questions about the folder: status, why, wait, the result of a pass, a dry run, and the export
// to a store. It owns the callers that wait.
//
// It may start a scan and ask peers, to get a true answer. It changes neither the tree nor the folder's files. Replica
// embeds it, so its exported methods are public.
type inspector struct {
	*ledger
	lazyFiles *lazyFiles
	publisher *publisher
	approvals *approvals
	planner   *planner
	scanner   *scanner
	backlog   *backlog

	reporter   *report.Reporter
	syncCheck  *synccheck.Caller
	fullCopies report.FullCopies
}
