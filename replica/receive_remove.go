package replica

import (
	"resonate/beneath"
	"resonate/folder"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/disk/placer"
)

// enqueueDeletions queues a deletion for each path of a peer's recursive deletion.
func (r *Replica) enqueueDeletions(p *peer, op *treeOp) {
	doomed := livePaths(r.tree, op.from)
	shared := []ack{{to: p, seq: op.seq, left: new(len(doomed))}}
	for _, d := range doomed {
		e := operation{r: r, by: op.by}.deletion(d.synced)
		p.NoteVersion(d.path, e)
		r.enqueue(&incoming{path: d.path, theirs: e, from: []*peer{p}, acks: shared})
	}
}

// removeWhole moves a directory with all its contents to the history, if they are exactly as recorded.
func (r *Replica) removeWhole(op *treeOp) bool {
	dir := op.from
	covers := folder.Below(dir)
	if r.catalog.CurrentDisk(dir).Kind != merkle.Dir || r.busyAt(unsent, covers) || !r.matchesRecords(dir, dir) {
		return false
	}
	r.marks.UndoBelow(dir)
	intent, err := r.intendTreeOp(op)
	away := intent.Temp
	if err == nil {
		err = r.folder.PrepareKept(away, dir)
	}
	if err != nil {
		return r.notDoneAsOne(op, err)
	}
	res, err := r.placer.MoveAway(placer.AwayLabels{Away: "apply.removeall", Back: "apply.back"}, dir, away, func() error {
		if !r.matchesRecords(dir, away) { // somebody wrote into it in that instant
			return errChangedHere
		}
		return nil
	})
	if err != nil {
		return r.notDoneAsOne(op, r.putFailed(dir, res, err))
	}
	if at := folder.KeptTime(away); r.o.CacheSize > 0 {
		r.keeper.Replaced(at, at)
	}
	op.entries = r.removed(dir, op.by)
	r.noteNameChanged(dir)
	r.resume(dir)
	r.resume(dirOf(dir))
	return true
}

// removed deletes a directory and all below it in the tree. It returns the number of deleted entries.
func (r *Replica) removed(dir string, by reconcile.Author) (n int) {
	doomed := []string{dir}
	for path := range r.tree.All(dir) {
		doomed = append(doomed, path)
	}
	for _, path := range doomed {
		r.scanOtherNames(path)
	}
	for _, path := range doomed {
		if e := r.tree.Get(path); e.Live() {
			r.setSyncedSilently(path, operation{r: r, by: by}.deletion(e))
			n++
		}
		r.dropDisk(path)
		r.paths.unmark(path, deletePending)
		r.problem(path, "", "")
	}
	r.rules.Forget(dir)
	return n
}

// matchesRecords reports whether the directory at holds exactly what is recorded below dir, and no program has a file
// there open for writing.
func (r *Replica) matchesRecords(dir, at string) bool {
	stats, err := r.root.StatDir(at)
	if err != nil {
		return false
	}
	recorded := 0
	for name := range r.tree.Children(dir) {
		if r.catalog.CurrentDisk(merkle.Join(dir, name)).Kind != 0 {
			recorded++
		}
	}
	for _, s := range stats {
		path := merkle.Join(dir, s.Name)
		if s.Err != nil || !folder.SameDisk(r.catalog.CurrentDisk(path), s.Info) {
			return false
		}
		if s.Info.Kind == beneath.File && r.probe().IsOpen(merkle.Join(at, s.Name)) {
			return false
		}
		if s.Info.Kind == beneath.Dir && !r.matchesRecords(path, merkle.Join(at, s.Name)) {
			return false
		}
	}
	return recorded == len(stats)
}
