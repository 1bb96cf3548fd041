package replica

import (
	"time"

	"resonate/internal/engine/state/problems"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A version that meets a local change waits silently for that to be published. If no scan ever finds the change, the
// disk does not behave as this node expects, and the user has to know.

const (
	futileOwner problems.Owner = "futile" // not syncOwner, whose problem each scan of the path clears

	futileToReport = 13 // tries, which take about six seconds
	futilePause    = 30 * time.Second
)

// futileTries counts the tries of a version that have met a local change, while none was published.
type futileTries struct {
	n      int
	synced *merkle.Entry // of the path, during all of them
}

// countFutile notes such a try. After many, it reports the version and tries it less often.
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

// endFutile withdraws the report of a version, if it has one.
func (bl *backlog) endFutile(in *incoming) {
	if in.futile.n >= futileToReport {
		bl.problems.Clear(futileOwner, in.path)
	}
}
