package replica

import (
	"time"

	"resonate/internal/engine/state/catalog"
	"resonate/internal/reconcile"
)

// This file records why an incoming version cannot go on, and when to try it again. backlog.go describes the queues.

// An obstacle is what an incoming version waits for. The zero value says that it can go on.
//
// The planner finds most obstacles before a step is taken. One that shows only during the step is returned as its
// error.
type obstacle struct {
	why reconcile.Reason
	// path, if set, is the path that the version waits for. The version is retried when that path is resumed.
	path string
	// until, if set, is the time of the next attempt.
	until time.Time
	// stuck is true if the wait is not expected to end by itself. The commands status and wait then report it.
	stuck bool
	// cause explains the wait to the user if why is not enough. It may be nil.
	cause error
}

// waitFor returns the obstacle of a version that must wait for the work at another path.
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

// waitAgain is the interval at which a waiting version is retried even if no event has resumed it.
const waitAgain = time.Second

// errChangedHere reports that a path differs from its record. The local change must be published before an incoming
// version can be applied there.
var errChangedHere = catalog.ErrChanged

// awaitPath makes a version wait until path is resumed. If the first version at path has failed, or its wait is
// reported, the waiting version inherits that state, so that the user sees both.
func (bl *backlog) awaitPath(in *incoming, path string, now time.Time) {
	in.obstacle.path = path
	other := bl.at(path)
	if first := other.first(); first != nil && first.failed() {
		in.obstacle.stuck = true // the version that it waits for is stuck too
	}
	if why, ok := bl.waits.Reported(path); ok && path != in.path {
		bl.waits.Note(in.path, in.theirs.Version.Vector, why, now)
	}
	if other.awaitedBy == nil {
		bl.paths.setAwaitedBy(path, map[string]bool{in.path: true})
	} else {
		other.awaitedBy[in.path] = true
	}
	// The awaited change may have happened already, and then nothing would resume the version.
	if !bl.at(in.path).is(retrying) {
		bl.retryAt(in.path, now.Add(waitAgain), now)
	}
}

// pause delays the next attempt at the version until the given time. It sets no timer: the receiver does that when it
// next examines the path.
func (in *incoming) pause(reason reconcile.Reason, until time.Time) {
	in.obstacle.why, in.obstacle.until = reason, until
}

// endPause allows the next attempt at once. The caller must also resume the path.
func (in *incoming) endPause() { in.obstacle.until = time.Time{} }

// failed reports whether an attempt at the version has failed, or it is stuck behind an obstacle.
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
