package replica

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"resonate/reconcile"
	"resonate/replica/internal/core/disk/inuse"
)

// This file answers why an incoming version waits. Every route to the disk asks step, and so does resonate why.

// An obstacle is what an incoming version waits for. The zero value says that it can go on.
type obstacle struct {
	why   reconcile.Reason
	path  string    // it is resumed when this path changes
	until time.Time // or then
	stuck bool      // it does not go on by itself: status and wait report it
	cause error     // for the user, where the reason alone does not tell
}

func (o obstacle) exists() bool { return o.why != 0 }

// waitAgain is the time after which a waiting version is retried anyway.
const waitAgain = time.Second

// step returns the next step of the first version in the queue of a path, and what keeps it from that step. in is
// nil if there is none. step changes neither the version nor the disk: awaitObstacle does what follows.
func (r *Replica) step(in *incoming, f *reconcile.Facts, now time.Time) (reconcile.Step, obstacle) {
	if dir, unread := r.unreadOwnFiles(in); unread {
		return reconcile.Step{Do: reconcile.DoWait, For: reconcile.ForPath, Path: dir}, obstacle{why: reconcile.ForScan, path: dir}
	}
	s := r.decide(f, now)
	if !takesVersion(s, f) {
		return s, obstacle{}
	}
	if source, stalled := r.notes.Awaited(in.path, in.theirs); source != "" && len(in.from) > 0 { // the move comes first
		return s, obstacle{why: reconcile.ForPath, path: source, stuck: stalled}
	}
	if dir := r.provisionalDirAt(in.path); dir != "" { // the version is meant for the directory that has had this name
		return s, obstacle{why: reconcile.ForPath, path: dir}
	}
	if s.Do == reconcile.DoPut {
		if o := r.lastCopyObstacle(in, now); o.exists() {
			return s, o
		}
		if to := r.followedName(in, s.Plan.Entry); to != "" {
			return s, obstacle{why: reconcile.ForContent, path: to}
		}
	}
	if r.takesReservedName(in, f, now) {
		return s, obstacle{why: reconcile.ForShelf, until: now.Add(waitAgain), cause: errNameReserved}
	}
	return s, r.openFileObstacle(in, s)
}

// takesVersion reports whether a step leads towards applying the first version in the queue. The others wait, change
// only the queue, or are about what was changed here.
func takesVersion(s reconcile.Step, f *reconcile.Facts) bool {
	switch s.Do {
	case reconcile.DoWait, reconcile.DoRead, reconcile.DoAskAgain, reconcile.DoDrop, reconcile.DoRestore, reconcile.DoDefer,
		reconcile.DoRelease:
		return false
	}
	return f.Told.Entry != nil && !f.Change.Found
}

// awaitObstacle makes a version wait for an obstacle that step has found, and starts what removes it.
func (r *Replica) awaitObstacle(in *incoming, o obstacle, now time.Time) {
	if inUse, ok := errors.AsType[inuse.Reason](o.cause); ok {
		r.waitWhileInUse(in, inUse, now)
		return
	}
	switch o.why {
	case reconcile.ForScan:
		r.readOwnFiles(in, o.path, now)
	case reconcile.ForContent:
		r.addDemand(o.path).guessed = false
	case reconcile.ForUpload:
		if o.stuck {
			r.problem(in.path, o.cause.Error(), lastCopyRemedy)
		}
	}
	in.obstacle.stuck = in.obstacle.stuck || o.stuck
	if o.until.IsZero() {
		r.awaitPath(in, o.path, now)
	} else {
		r.retryAt(in.path, o.until, now)
	}
}

// awaitPath makes a version wait for a change at another path.
func (r *Replica) awaitPath(in *incoming, path string, now time.Time) {
	in.obstacle.path = path
	other := r.at(path)
	if first := other.first(); first != nil && first.failed() {
		in.obstacle.stuck = true // as stuck as that
	}
	if why, ok := r.waits.Reported(path); ok && path != in.path {
		r.waits.Note(in.path, in.theirs.Version.Vector, why, now)
	}
	if other.awaitedBy == nil {
		r.paths.setAwaitedBy(path, map[string]bool{in.path: true})
	} else {
		other.awaitedBy[in.path] = true
	}
	if !r.at(in.path).is(retrying) { // that change may have happened already
		r.retryAt(in.path, now.Add(waitAgain), now)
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

// explainNext returns the next step of a path, and a description of that or of its obstacle for the user.
func (r *Replica) explainNext(path string, now time.Time) (reconcile.Step, string) {
	f := r.facts(path, r.at(path), now)
	s, o := r.step(r.at(path).first(), &f, now)
	switch s.Left = reconcile.Next(f).Left; {
	case o.cause != nil:
		return s, fmt.Sprintf("it waits: %v", o.cause)
	case o.exists():
		return s, reconcile.Step{Do: reconcile.DoWait, For: reconcile.ForPath, Path: cmp.Or(o.path, "the folder")}.String()
	}
	return s, s.String()
}
