package replica

import (
	"time"

	"resonate/internal/control"
	"resonate/internal/reconcile"
)

// Package transfer refuses large downloads over a metered connection. Such a version is reported like one that does not
// fit on the disk, so that no other change waits for it, and the folder is not in sync.

// awaitUnmetered makes a version wait until something ends its pause: RetryDownloads, a new announcer, or a caller.
func (bl *backlog) awaitUnmetered(in *incoming, now time.Time) {
	const never = 100 * 365 * 24 * time.Hour
	if in.want.Urgent() { // a caller has come since the fetch began
		return
	}
	in.pause(reconcile.ForMetered, now.Add(never))
	in.obstacle.stuck = true
	bl.problems.Set(meteredOwner, in.path, control.MeteredCause, control.MeteredRemedy)
	bl.clearOtherAttempts(meteredOwner, in.path)
}

// endMeteredWait lets a version be tried again, and reports whether it has waited for an unmetered connection.
func (bl *backlog) endMeteredWait(in *incoming) bool {
	bl.problems.Clear(meteredOwner, in.path) // it may be that of an earlier version
	waited := in.obstacle.why == reconcile.ForMetered
	if waited {
		in.obstacle = obstacle{}
	}
	return waited
}

// isMetered reports whether the version of a path waits for an unmetered connection.
func (bl *backlog) isMetered(path string) bool { return bl.problems.Of(meteredOwner, path) != nil }
