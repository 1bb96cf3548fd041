package replica

import (
	"errors"
	"time"

	"resonate/internal/reconcile"
)

// This file answers why an incoming version waits. Single puts, groups and patches ask step, and so does explain.

var errRulesFirst = errors.New("this machine is joining, and does not know yet whether its own file here is ignored or outdated")

// step returns the next step of the first version in the queue of a path, and what keeps it from that step. in is
// nil if there is none. step changes neither the version nor the disk: awaitObstacle does what follows.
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

// takesVersion reports whether a step leads towards applying the first version in the queue. The others wait, change
// only the queue, or are about what was changed here.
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

// decide returns the step that follows from facts. It examines the path if that is needed.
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
