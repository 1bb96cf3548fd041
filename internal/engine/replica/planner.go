package replica

import "resonate/internal/engine/merge/mergequery"

// The planner decides what happens next at a path. The backlog supplies the cheap facts, which are in the path table,
// and reconcile.Next turns them into a step. Where that needs more, the planner adds the expensive facts
// (planner_facts.go) and asks again. For an incoming version it also finds the obstacle, if any: what the step has to
// wait for (planner_step.go).
//
// The planner changes neither a version, nor the tree, nor the disk. So resonate why can ask it too, and gets the
// answer that the receiver acts on.
type planner struct {
	*ledger
	applier   *applier
	mountView *mountView
	backlog   *backlog

	// inquiries has the questions to the authors of conflicting versions, which ask whether they will merge them.
	inquiries *mergequery.Sessions
}
