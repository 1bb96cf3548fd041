package replica

import (
	"time"

	"resonate/internal/engine/state/catalog"
	"resonate/internal/reconcile"
)

// An obstacle is what an incoming version waits for. The zero value says that it can go on.
//
// The planner finds most obstacles before a step is taken. One that shows only during the step is returned as its
// error.
type obstacle struct {
	why   reconcile.Reason
	path  string    // it is resumed when this path changes
	until time.Time // or then
	stuck bool      // it does not go on by itself: status and wait report it
	cause error     // for the user, where the reason alone does not tell
}

// waitFor returns the obstacle of a version for which something at a path must happen first.
func waitFor(path string) obstacle { return obstacle{why: reconcile.ForPath, path: path} }

// asWait returns an obstacle as users see it.
func (o obstacle) asWait() reconcile.Wait {
	w := reconcile.Wait{For: o.why, Path: o.path}
	if o.cause != nil {
		w.Cause = o.cause.Error()
	}
	return w
}

func (o obstacle) exists() bool  { return o.why != 0 }
func (o obstacle) Error() string { return "waits for " + o.path }

// waitAgain is the time after which a waiting version is retried anyway.
const waitAgain = time.Second

// errChangedHere reports that a path differs from its record. That local change is published first.
var errChangedHere = catalog.ErrChanged

// awaitPath makes a version wait for a change at another path.
func (bl *backlog) awaitPath(in *incoming, path string, now time.Time) {
	in.obstacle.path = path
	other := bl.at(path)
	if first := other.first(); first != nil && first.failed() {
		in.obstacle.stuck = true // as stuck as that
	}
	if why, ok := bl.waits.Reported(path); ok && path != in.path {
		bl.waits.Note(in.path, in.theirs.Version.Vector, why, now)
	}
	if other.awaitedBy == nil {
		bl.paths.setAwaitedBy(path, map[string]bool{in.path: true})
	} else {
		other.awaitedBy[in.path] = true
	}
	if !bl.at(in.path).is(retrying) { // that change may have happened already
		bl.retryAt(in.path, now.Add(waitAgain), now)
	}
}

// pause delays the next try of a version until a time.
func (in *incoming) pause(reason reconcile.Reason, until time.Time) {
	in.obstacle.why, in.obstacle.until = reason, until
}

// endPause lets a version be tried at once.
func (in *incoming) endPause() { in.obstacle.until = time.Time{} }

// failed reports whether a try of a version has failed, or an obstacle has kept it waiting for long.
func (in *incoming) failed() bool { return in.tries > 0 || in.obstacle.stuck }

// yieldToUser delays a version, with backoff, so that a local change of its path is published first.
func (bl *backlog) yieldToUser(in *incoming, now time.Time) {
	reason := reconcile.ForRetry
	if bl.paths.heldAbove(in.path) {
		reason = reconcile.ForParentApproval
	}
	in.local++
	in.pause(reason, now.Add(min(time.Millisecond<<min(in.local, 12), 2*time.Second)))
}
