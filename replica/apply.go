package replica

import (
	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/disk/placer"
	"resonate/replica/internal/core/safety/reread"
	"resonate/replica/internal/core/state/lineage"
)

// apply carries out a plan on disk, in the records and in the tree. If the path does not match its record, it changes
// nothing and returns errChangedHere: the user's change is published first. done is also false if flush goes on in the
// background.
func (r *Replica) apply(in *incoming, plan reconcile.Plan, flush flushFunc) (done bool, err error) {
	if err := r.asRecorded(in.path, in.theirs); err != nil {
		return false, err
	}
	if plan, err = r.withDatabaseCopy(in, plan); err != nil {
		return false, err
	}
	if plan.Copy != nil && plan.Copy == in.theirs {
		return r.applyCopyOfTheirs(in, plan, flush)
	}
	// the loser is not on this disk: a node that has it makes the copy
	if plan.Copy != nil && r.at(in.path).held != nil {
		plan = reconcile.Plan{Entry: in.theirs}
	}
	put, err := r.putOf(in, plan.Entry, nil)
	if err != nil {
		return false, err
	}
	put.CopyPath = plan.CopyPath
	return r.applyPut(in, put, plan.Copy, flush)
}

// putOf is newPut for e, which is made of an incoming version. It decides whether a file with the right content stays.
func (r *Replica) putOf(in *incoming, e *merkle.Entry, over *change) (placer.Put, error) {
	put := r.newPut(in.path, e, &in.content, over)
	put.DirMTime, put.Away = in.dirMTime, in.away
	put.Shelved = r.shelf.RefusesKind(e)
	if !put.InPlace {
		return put, nil
	}
	if synced := over == nil && r.at(in.path).held == nil; synced && r.needsOwnInode(in) {
		put.InPlace = false
		return put, nil
	}
	linked, err := r.joins(in, e)
	put.InPlace = !linked
	return put, err
}

// applyPut is apply for the put of a version. loser is the entry of the conflict copy that it makes, or nil.
func (r *Replica) applyPut(in *incoming, put placer.Put, loser *merkle.Entry, flush flushFunc) (done bool, err error) {
	if put.Action() == placer.RemoveDir && put.Entry.Live() && r.hasLive(in.path) {
		return r.besideDir(in, put.Entry, flush)
	}
	p, ready, err := r.preparePut(put, flush)
	if !ready {
		in.away = p.Away
		return false, err
	}
	in.away = ""
	if err := r.commitVersion(in, &p, loser); err != nil {
		return false, err
	}
	if put.Shelved {
		err := r.storeOffDisk(in, put.Entry)
		return err == nil, err
	}
	r.finish(in, put.Entry)
	return true, nil
}

// commitVersion is commitPut for an incoming version.
func (r *Replica) commitVersion(in *incoming, p *placer.Prepared, loser *merkle.Entry) error {
	if err := r.dismissJournals(p); err != nil {
		return err
	}
	if r.isHiddenDownload(in) || !in.own && p.Does == placer.Create && r.showNotDownloaded(in.path, p.Entry) {
		done := r.beginDownload(in.path)
		defer func() { done(r.catalog.LastDisk(in.path).Kind == merkle.File) }()
	}
	return r.commitPut(p, func(d placer.Displaced) {
		switch {
		case d.CopyPath != "":
			r.keepLoser(in, d, loser)
		case in.own:
			r.keepDisplaced(d)
		default:
			r.keepSuperseded(d, in.theirs)
		}
	})
}

// keepLoser makes the file that a version has displaced a conflict copy, with the entry loser.
func (r *Replica) keepLoser(in *incoming, d placer.Displaced, loser *merkle.Entry) {
	info, copied := r.keepDisplaced(d)
	if !copied {
		return
	}
	r.moveJournals(d.Path, d.CopyPath, r.isOwnJournal)
	if r.tree.Get(d.CopyPath) == nil && reconcile.IsCopy(d.CopyPath, loser) {
		r.recordPlaced(&d.Disk, info)
		r.setDisk(d.CopyPath, d.Disk, r.indexedBlocks(d.Path, loser))
		r.setSynced(d.CopyPath, loser, nil)
	} else {
		r.markForScan(d.CopyPath)
	}
	r.noteConflict(in, d.CopyPath, loser)
}

// indexedBlocks returns the blocks of e if the index has them for path. Otherwise the file has to be read again.
func (r *Replica) indexedBlocks(path string, e *merkle.Entry) merkle.BlockList {
	if e.Kind != merkle.File {
		return nil
	}
	list, err := r.index.Blocks(path)
	if err != nil || list.Root() != e.Content {
		return nil
	}
	return list
}

// applyOwn is apply for a plan that this node has made under its own stamp. The path may be ignored here.
func (r *Replica) applyOwn(in *incoming, plan reconcile.Plan, op operation, flush flushFunc) error {
	if r.ignoresIncoming(in) {
		r.applyIgnored(in, plan)
	} else if done, err := r.apply(in, plan, flush); !done {
		return err
	}
	op.entered()
	return nil
}

// finish makes e, which is now in place, the synced version.
func (r *Replica) finish(in *incoming, e *merkle.Entry) {
	h, before := r.at(in.path).held, r.tree.Get(in.path)
	if h != nil && h.Reason == index.HeldDebris && e.Live() || r.lineage.Replaces(e, before) {
		r.lineage.Report(in.path, lineage.Debris)
	}
	if h != nil {
		r.endHeld(in.path)
		r.paths.setChange(in.path, nil)
		r.markChanged(in.path)
	}
	if !in.own {
		r.dropSeekers(in.path, func(*peer) bool { return true })
		if r.catalog.LastDisk(in.path).Kind == 0 {
			r.showNotDownloaded(in.path, e)
			r.notePrevious(in.path, before, e)
		}
		r.auditIncoming(in, e)
		r.splits.Joining(in.path, in.theirs, e)
		r.setSynced(in.path, e, in.source(e))
	}
	if len(r.at(in.path).incoming) <= 1 {
		r.search.lost.Resolve(in.path)
	}
	if in.dirMTime != 0 && e.IsDir() {
		r.noteDirMTime(in.path, in.dirMTime)
	}
	r.rereadOwnRules(in.path)
	r.noteArrived(in.path, e)
	if e.IsDir() {
		r.endLeft(in.path)
		r.noteVacated(in.path)
	}
	if c, ok := reconcile.ParseCopy(in.path); ok && reconcile.IsCopy(in.path, e) {
		r.bases.NoteConflict(in.path, c.Path, e)
	}
	r.log.Debug("applied", "path", in.path, "kind", e.Kind.String())
	if !r.isHiddenDownload(in) {
		r.noteApplied(in, before, e)
	}
}

// applyCopyOfTheirs is apply for a conflict that this node's version wins: the peer's becomes a conflict copy.
func (r *Replica) applyCopyOfTheirs(in *incoming, plan reconcile.Plan, flush flushFunc) (done bool, err error) {
	if copyPlan := reconcile.Merge(plan.CopyPath, r.tree.Get(plan.CopyPath), plan.Copy); copyPlan.Entry != nil {
		if r.publishesFirst(plan.CopyPath) {
			return false, waitError{plan.CopyPath}
		}
		if done, err := r.applyAsCopy(in, plan, copyPlan, flush); !done {
			return false, err
		}
		r.noteConflict(in, plan.CopyPath, plan.Copy)
	}
	if r.useOf(in.path).Waited {
		r.editors.SavedUnseen(in.path)
	}
	if plan.Entry == nil {
		return true, nil
	}
	mine := r.tree.Get(in.path)
	if r.at(in.path).is(onHold) && plan.KeepsContent(mine) {
		r.applyInTree(in, plan.Entry)
		return true, nil
	}
	var put placer.Put
	if mine != nil && merkle.SameContent(mine, plan.Entry) {
		put = r.newPut(in.path, plan.Entry, &in.content, nil)
		put.DirMTime, put.InPlace = in.dirMTime, true
	} else if put, err = r.putOf(in, plan.Entry, nil); err != nil {
		return false, err
	}
	return r.applyPut(in, put, nil, flush)
}

// applyAsCopy applies a version as the conflict copy that plan makes of it. copyPlan is the plan for that path.
func (r *Replica) applyAsCopy(in *incoming, plan, copyPlan reconcile.Plan, flush flushFunc) (done bool, err error) {
	beside := &incoming{path: plan.CopyPath, theirs: plan.Copy, from: in.from, isCopy: true, content: in.content.Take()}
	done, err = r.apply(beside, copyPlan, flush)
	in.content = beside.content // for the next try
	return done, err
}

// asRecorded checks that a path on disk matches its record, before e is put there.
func (r *Replica) asRecorded(path string, e *merkle.Entry) error {
	if r.at(path).held != nil {
		return r.asUndone(path) // the local difference is known, and is to be displaced
	}
	if r.reread.Has(path, reread.Boot) {
		r.readAheadOfBacklog(path)
		return errChangedHere
	}
	have := r.catalog.LastDisk(path)
	examined := r.catalog.Scanned() && !r.inUnreadDir(path)
	if have.Kind == 0 && examined && (e.Kind == merkle.File || e.Kind == merkle.Symlink) {
		return nil // The put replaces nothing. Until the path is examined, though, the same file may already be there.
	}
	info, err := r.root.Lstat(path)
	sameDir := have.Kind == merkle.Dir && info.Kind == beneath.Dir && have.Mode == info.Mode // with any inode
	switch {
	case r.isAbsent(path, err):
		if have.Kind == 0 {
			return nil
		}
	case err != nil:
		return err
	case (folder.SameDisk(have, info) || sameDir) && r.attributesAsRecorded(path, info):
		return nil
	}
	if err := r.whyNotRecorded(path); err != errIgnoredInTheWay || e.Live() || have.Kind != 0 {
		return err
	}
	return nil // there is nothing to delete
}

// whyNotRecorded scans a path that does not match its record, and returns why nothing can be put there.
func (r *Replica) whyNotRecorded(path string) error {
	r.markForScan(path)
	if now := r.folder.DiskAt(path); now.Kind != 0 && r.ignores(path, now.Kind == merkle.Dir) {
		return errIgnoredInTheWay
	}
	return errChangedHere
}
