package replica

import "resonate/internal/engine/merge/mergequery"

// The planner decides the next step of a path: it gathers the expensive facts, asks reconcile.Next, and finds the
// obstacle of an incoming version. It owns the questions to the authors of a conflict.
//
// It changes neither a version, nor the tree, nor the disk. So resonate why can ask it too.
type planner struct {
	*ledger
	applier   *applier
	mountView *mountView
	backlog   *backlog

	inquiries *mergequery.Sessions
}
