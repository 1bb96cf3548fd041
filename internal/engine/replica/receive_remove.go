package replica

import (
	"resonate/internal/engine/disk/placer"
	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// enqueueDeletions queues a deletion for each path of a peer's recursive deletion.
func (rc *receiver) enqueueDeletions(p *peer, op *treeOp) {
	doomed := []string{op.from}
	for path, e := range rc.tree.All(op.from) {
		if e.Live() {
			doomed = append(doomed, path)
		}
	}
	shared := []ack{{to: p, seq: op.seq, left: new(len(doomed))}}
	for _, path := range doomed {
		e := operation{ld: rc.ledger, by: op.by}.deletion(rc.tree.Get(path))
		p.NoteVersion(path, e)
		rc.backlog.enqueue(&incoming{path: path, theirs: e, from: []*peer{p}, acks: shared})
	}
}

// removeWhole moves a directory with all its contents to the history, if they are exactly as recorded.
func (rc *receiver) removeWhole(op *treeOp) bool {
	dir := op.from
	covers := folder.Below(dir)
	if rc.catalog.CurrentDisk(dir).Kind != merkle.Dir || rc.backlog.busyAt(unsent, covers) || !rc.matchesRecords(dir, dir) {
		return false
	}
	rc.readOnly.UndoBelow(dir)
	intent, err := rc.intendTreeOp(op)
	away := intent.Temp
	if err == nil {
		err = rc.history.PrepareKept(away, dir)
	}
	if err != nil {
		return rc.notDoneAsOne(op, err)
	}
	res, err := rc.placer.MoveAway(placer.AwayLabels{Away: "apply.removeall", Back: "apply.back"}, dir, away, func() error {
		if !rc.matchesRecords(dir, away) { // somebody wrote into it in that instant
			return errChangedHere
		}
		return nil
	})
	if err != nil {
		rc.history.Totals.Added(away)
		return rc.notDoneAsOne(op, rc.applier.putFailed(dir, res, err))
	}
	rc.history.AddTree(away)
	rc.history.ReportTree(away, dir)
	if at := historydir.KeptTime(away); rc.o.CacheSize > 0 {
		rc.pruner.Replaced(at, at)
	}
	op.entries = rc.removed(dir, op.by)
	rc.applier.noteNameChanged(dir)
	rc.resume(dir)
	rc.resume(dirOf(dir))
	return true
}

// removed deletes a directory and all below it in the tree. It returns the number of deleted entries.
func (rc *receiver) removed(dir string, by reconcile.Author) (n int) {
	doomed := []string{dir}
	for path := range rc.tree.All(dir) {
		doomed = append(doomed, path)
	}
	for _, path := range doomed {
		rc.scanner.scanOtherNames(path)
	}
	for _, path := range doomed {
		if e := rc.tree.Get(path); e.Live() {
			rc.setSyncedSilently(path, operation{ld: rc.ledger, by: by}.deletion(e))
			n++
		}
		rc.dropDisk(path)
		rc.paths.unmark(path, deletePending)
		rc.problem(path, "", "")
	}
	rc.rules.Forget(dir)
	return n
}

// matchesRecords reports whether the directory at holds exactly what is recorded below dir, and no program has a file
// there open for writing.
func (rc *receiver) matchesRecords(dir, at string) bool {
	stats, err := rc.root.StatDir(at)
	if err != nil {
		return false
	}
	recorded := 0
	for name := range rc.tree.Children(dir) {
		if rc.catalog.CurrentDisk(merkle.Join(dir, name)).Kind != 0 {
			recorded++
		}
	}
	for _, s := range stats {
		path := merkle.Join(dir, s.Name)
		if s.Err != nil || !folder.SameDisk(rc.catalog.CurrentDisk(path), s.Info) {
			return false
		}
		if s.Info.Kind == safefs.File && rc.mountView.probe().IsOpen(merkle.Join(at, s.Name)) {
			return false
		}
		if s.Info.Kind == safefs.Dir && !rc.matchesRecords(path, merkle.Join(at, s.Name)) {
			return false
		}
	}
	return recorded == len(stats)
}
