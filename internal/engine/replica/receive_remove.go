package replica

import (
	"resonate/internal/engine/disk/placer"
	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file applies a peer's recursive deletion, either with one rename of the directory into the history, or path by
// path. receive_operations.go chooses between the two.

// enqueueDeletions queues a tombstone for each live path of p's recursive deletion. The last one to finish acknowledges
// the operation.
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

// removeWhole moves the directory of op to the history with one rename, and reports whether it has. It does so only if
// everything in the directory matches its record, because a local change must survive the deletion.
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
		// A program may have written into the directory between the check and the rename. It is then moved back.
		if !rc.matchesRecords(dir, away) {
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

// removed replaces dir and all live entries below it with tombstones by the given author, and drops their records. It
// announces nothing, and returns the number of new tombstones.
func (rc *receiver) removed(dir string, by reconcile.Author) (n int) {
	doomed := []string{dir}
	for path := range rc.tree.All(dir) {
		doomed = append(doomed, path)
	}
	for _, path := range doomed {
		// The file may have hard links outside the directory.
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

// matchesRecords reports whether the directory at the path at contains exactly what is recorded below dir, and no
// program has a file in it open for writing. at is dir itself, or the place to which dir has been moved.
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
