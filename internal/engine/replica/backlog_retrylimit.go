package replica

import (
	"time"

	"resonate/internal/engine/state/problems"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A version that finds its path changed on disk waits silently until that change is published. If no scan ever finds a
// change, the disk does not behave as this node expects, and the version would be retried forever. This file counts
// such futile attempts, and reports them.

const (
	// futileOwner differs from syncOwner, because each scan of a path clears the problem of that owner.
	futileOwner problems.Owner = "futile"

	// futileToReport is how often a version may find its path changed, without a scan finding the change, before that
	// is reported. That many tries take about six seconds.
	futileToReport = 13
	futilePause    = 30 * time.Second
)

// futileTries counts the attempts at a version that found the path changed, although no local change was published
// between them.
type futileTries struct {
	n int
	// synced is the path's synced entry during all of those attempts.
	synced *merkle.Entry
}

// countFutile counts an attempt that found the version's path changed. The count restarts if the synced entry has
// changed, or if a directory above waits for approval. From futileToReport attempts on, the version is reported and
// retried less often.
func (bl *backlog) countFutile(in *incoming, cause error, now time.Time) {
	if synced := bl.tree.Get(in.path); in.obstacle.why == reconcile.ForParentApproval || !merkle.SameEntry(synced, in.futile.synced) {
		bl.endFutile(in)
		in.futile = futileTries{synced: synced}
	}
	if in.futile.n++; in.futile.n < futileToReport {
		return
	}
	in.obstacle.stuck = true
	in.pause(reconcile.ForRetry, now.Add(min(time.Duration(in.futile.n-futileToReport+2)*time.Second, futilePause)))
	if in.futile.n == futileToReport {
		bl.problems.Report(futileOwner, in.path, "the peer's version keeps failing, although no local change is found: "+cause.Error(),
			"stop any program that keeps changing this path, or check the disk; resonate retries automatically")
	}
}

// endFutile clears the report, if any, that the version keeps failing although no local change is found.
func (bl *backlog) endFutile(in *incoming) {
	if in.futile.n >= futileToReport {
		bl.problems.Clear(futileOwner, in.path)
	}
}
