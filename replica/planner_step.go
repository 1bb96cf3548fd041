package replica

import (
	"cmp"
	"fmt"
	"time"

	"resonate/reconcile"
)

// This file answers why an incoming version waits. Every route to the disk asks step, and so does resonate why.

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

// next returns the next step of a path.
func (r *Replica) next(path string, now time.Time) reconcile.Step {
	f := r.facts(path, r.at(path), now)
	return r.decide(&f, now)
}

// decide returns the step that follows from facts. It examines the path if that is needed.
func (r *Replica) decide(f *reconcile.Facts, now time.Time) reconcile.Step {
	s := reconcile.Next(*f)
	if s.Do == reconcile.DoExamine {
		r.examine(f, now)
		s = reconcile.Next(*f)
	}
	return s
}

// examine adds the expensive facts: those from the tree, the disk and the rules.
func (r *Replica) examine(f *reconcile.Facts, now time.Time) {
	p := r.at(f.Path)
	f.Examined = true
	f.Place = reconcile.Place{Agreed: r.tree.Get(f.Path), OnDisk: r.catalog.CurrentDisk(f.Path).Kind, Left: r.catalog.LastDisk(f.Path).Kind}
	switch {
	case f.Change.Found:
		f.Place.BelowUnjudged = f.Node.Burst == reconcile.Wait && r.unjudged(p.change.under)
	case f.Told.Entry != nil:
		f.Place.Put = p.put
		r.examineFor(f, p.first(), now)
	}
}
