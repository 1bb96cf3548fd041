package replica

import (
	"time"

	"resonate/internal/control"
	"resonate/internal/reconcile"
)

// Package transfer refuses large downloads over a metered connection. This file makes such a version wait. Like one
// that does not fit on the disk, it is reported as a problem, so no other change waits for it, and the folder does not
// count as in sync.

// awaitUnmetered pauses the version without a time limit. RetryDownloads, a new announcement or a waiting caller ends
// the pause.
func (bl *backlog) awaitUnmetered(in *incoming, now time.Time) {
	const never = 100 * 365 * 24 * time.Hour
	// A caller has begun to wait for the version since the fetch started, so the limit no longer applies.
	if in.want.Urgent() {
		return
	}
	in.pause(reconcile.ForMetered, now.Add(never))
	in.obstacle.stuck = true
	bl.problems.Set(meteredOwner, in.path, control.MeteredCause, control.MeteredRemedy)
	bl.clearOtherAttempts(meteredOwner, in.path)
}

// endMeteredWait ends the wait of the version for an unmetered connection, and reports whether there was one.
func (bl *backlog) endMeteredWait(in *incoming) bool {
	// The problem is cleared in any case, because it may belong to an earlier version of the path.
	bl.problems.Clear(meteredOwner, in.path)
	waited := in.obstacle.why == reconcile.ForMetered
	if waited {
		in.obstacle = obstacle{}
	}
	return waited
}

// isMetered reports whether the version of a path waits for an unmetered connection.
func (bl *backlog) isMetered(path string) bool { return bl.problems.Of(meteredOwner, path) != nil }
