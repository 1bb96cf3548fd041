package replica

import (
	"errors"
	"time"

	"resonate/internal/reconcile"
)

// This file finds the next step of a path, and what an incoming version has to wait for. All ways to apply a version
// (single puts, groups and patches) call step, and so does resonate why. A new kind of wait therefore belongs here.
// planner.go describes the part.

var errRulesFirst = errors.New("this machine is joining, and does not know yet whether its own file here is ignored or outdated")

// step returns the next step of a path, and the obstacle that keeps its first incoming version from taking that step.
// in is that version, or nil if the queue is empty. step changes neither the version nor the disk: the receiver acts on
// an obstacle in awaitObstacle.
func (pl *planner) step(in *incoming, f *reconcile.Facts, now time.Time) (reconcile.Step, obstacle) {
	if dir, unread := pl.unreadOwnFiles(in); unread {
		return reconcile.Step{Do: reconcile.DoWait, For: reconcile.ForPath, Path: dir}, obstacle{why: reconcile.ForScan, path: dir}
	}
	s := pl.decide(f, now)
	if !takesVersion(s, f) {
		return s, obstacle{}
	}
	if pl.newcomer.Sorting() && pl.newcomer.Displaces(in.path, in.theirs) {
		return s, obstacle{why: reconcile.ForRetry, until: now.Add(waitAgain), cause: errRulesFirst}
	}
	if source, stalled := pl.notes.Awaited(in.path, in.theirs); source != "" && len(in.from) > 0 { // the move comes first
		return s, obstacle{why: reconcile.ForRename, path: source, stuck: stalled}
	}
	if dir := pl.backlog.provisionalDirAt(in.path); dir != "" { // the version is meant for the directory that has had this name
		return s, obstacle{why: reconcile.ForRename, path: dir}
	}
	if s.Do == reconcile.DoPut {
		if o := pl.lastCopyObstacle(in, now); o.exists() {
			return s, o
		}
		if to := pl.mountView.followedName(in, s.Plan.Entry); to != "" {
			return s, obstacle{why: reconcile.ForContent, path: to}
		}
	}
	if pl.applier.takesReservedName(in, f, now) {
		return s, obstacle{why: reconcile.ForUnstorableName, until: now.Add(waitAgain), cause: errNameReserved}
	}
	return s, pl.applier.openFileObstacle(in, s)
}

// takesVersion reports whether s leads towards applying the first incoming version. The other steps only wait, change
// the queue, or concern a local change.
func takesVersion(s reconcile.Step, f *reconcile.Facts) bool {
	switch s.Do {
	case reconcile.DoWait, reconcile.DoRead, reconcile.DoAskAgain, reconcile.DoDrop, reconcile.DoRestore, reconcile.DoDefer,
		reconcile.DoRelease:
		return false
	}
	return f.Incoming.Entry != nil && !f.Change.Found
}

// next returns the next step of a path.
func (pl *planner) next(path string, now time.Time) reconcile.Step {
	f := pl.backlog.facts(path, pl.at(path), now)
	return pl.decide(&f, now)
}

// decide asks reconcile.Next for the step. If that needs facts from the tree, the disk or the rules, decide adds them
// to f and asks again.
func (pl *planner) decide(f *reconcile.Facts, now time.Time) reconcile.Step {
	s := reconcile.Next(*f)
	if s.Do == reconcile.DoExamine {
		pl.examine(f, now)
		s = reconcile.Next(*f)
	}
	return s
}

// examine adds the expensive facts: those from the tree, the disk and the rules.
func (pl *planner) examine(f *reconcile.Facts, now time.Time) {
	p := pl.at(f.Path)
	f.Examined = true
	f.LocalState = reconcile.LocalState{Synced: pl.tree.Get(f.Path), OnDisk: pl.catalog.CurrentDisk(f.Path).Kind, LastWritten: pl.catalog.LastDisk(f.Path).Kind}
	switch {
	case f.Change.Found:
		f.LocalState.ParentUnchecked = f.Node.Burst == reconcile.Postpone && pl.awaitsBurstCheck(p.change.under)
	case f.Incoming.Entry != nil:
		f.LocalState.Put = p.put
		pl.examineFor(f, p.first(), now)
	}
}
