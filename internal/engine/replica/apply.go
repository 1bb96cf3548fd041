package replica

import (
	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/safety/reread"
	"resonate/internal/engine/state/lostversions"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file carries out the plan for an incoming version, also where that makes a conflict copy.

// apply carries out a plan on disk, in the records and in the tree. If the path does not match its record, it changes
// nothing and returns errChangedHere: the user's change is published first. done is also false if flush goes on in the
// background.
func (ap *applier) apply(in *incoming, plan reconcile.Plan, flush flushFunc) (done bool, err error) {
	if err := ap.verifyUnchanged(in.path, in.theirs); err != nil {
		return false, err
	}
	if plan, err = ap.withDatabaseCopy(in, plan); err != nil {
		return false, err
	}
	if plan.Copy != nil && plan.Copy == in.theirs {
		return ap.applyCopyOfTheirs(in, plan, flush)
	}
	// the loser is not on this disk: a node that has it makes the copy
	if plan.Copy != nil && ap.at(in.path).held != nil {
		plan = reconcile.Plan{Entry: in.theirs}
	}
	put, err := ap.putOf(in, plan.Entry, nil)
	if err != nil {
		return false, err
	}
	put.CopyPath = plan.CopyPath
	return ap.applyPut(in, put, plan.CopyEntry(), flush)
}

// putOf is newPut for e, which is made of an incoming version. It decides whether a file with the right content stays.
func (ap *applier) putOf(in *incoming, e *merkle.Entry, over *change) (placer.Put, error) {
	put := ap.newPut(in.path, e, &in.content, over)
	put.DirMTime, put.Away = in.dirMTime, in.away
	put.Unstorable = ap.unstorable.RefusesKind(e)
	if !put.InPlace {
		return put, nil
	}
	if synced := over == nil && ap.at(in.path).held == nil; synced && ap.needsOwnInode(in) {
		put.InPlace = false
		return put, nil
	}
	linked, err := ap.joins(in, e)
	put.InPlace = !linked
	return put, err
}

// applyPut is apply for the put of a version. loser is the entry of the conflict copy that it makes, or nil.
func (ap *applier) applyPut(in *incoming, put placer.Put, loser *merkle.Entry, flush flushFunc) (done bool, err error) {
	if put.Action() == placer.RemoveDir && put.Entry.Live() && ap.hasLive(in.path) {
		return ap.besideDir(in, put.Entry, flush)
	}
	if err := ap.keepLocalWork(&put); err != nil {
		return false, err
	}
	p, ready, err := ap.preparePut(put, flush)
	if !ready {
		in.away = p.Away
		return false, err
	}
	in.away = ""
	if err := ap.commitVersion(in, &p, loser); err != nil {
		return false, err
	}
	if put.Unstorable {
		err := ap.storeOffDisk(in, put.Entry)
		return err == nil, err
	}
	ap.finish(in, put.Entry)
	return true, nil
}

// commitVersion is commitPut for an incoming version.
func (ap *applier) commitVersion(in *incoming, p *placer.Prepared, loser *merkle.Entry) error {
	if err := ap.dismissJournals(p); err != nil {
		return err
	}
	if ap.mountView.isHiddenDownload(in) || !in.own && p.Does == placer.Create && ap.mountView.showNotDownloaded(in.path, p.Entry) {
		done := ap.mountView.beginDownload(in.path)
		defer func() { done(ap.catalog.LastDisk(in.path).Kind == merkle.File) }()
	}
	return ap.commitPut(p, func(d placer.Displaced) {
		switch {
		case d.CopyPath != "":
			ap.keepLoser(in, d, loser)
		case in.own:
			ap.keepDisplaced(d)
		default:
			ap.keepSuperseded(d, in.theirs)
		}
	})
}

// keepLoser makes the file that a version has displaced a conflict copy, with the entry loser. That is nil for a
// file that was never synced.
func (ap *applier) keepLoser(in *incoming, d placer.Displaced, loser *merkle.Entry) {
	info, copied := ap.keepDisplaced(d)
	if !copied {
		return
	}
	if loser == nil {
		ap.markForScan(d.CopyPath)
		ap.reportLocalCopy(d.Path, d.CopyPath)
		return
	}
	ap.moveJournals(d.Path, d.CopyPath, ap.isOwnJournal)
	if ap.tree.Get(d.CopyPath) == nil && reconcile.IsCopy(d.CopyPath, loser) {
		ap.recordPlaced(&d.Disk, info)
		ap.setDisk(d.CopyPath, d.Disk, ap.indexedBlocks(d.Path, loser))
		ap.setSynced(d.CopyPath, loser, nil)
	} else {
		ap.markForScan(d.CopyPath)
	}
	ap.noteConflict(in, d.CopyPath, loser)
}

// indexedBlocks returns the blocks of e if the index has them for path. Otherwise the file has to be read again.
func (ap *applier) indexedBlocks(path string, e *merkle.Entry) merkle.BlockList {
	if e.Kind != merkle.File {
		return nil
	}
	list, err := ap.index.Blocks(path)
	if err != nil || list.Root() != e.Content {
		return nil
	}
	return list
}

// applyOwn is apply for a plan that this node has made under its own stamp. The path may be ignored here.
func (ap *applier) applyOwn(in *incoming, plan reconcile.Plan, op operation, flush flushFunc) error {
	if ap.ignoresIncoming(in) {
		ap.applyIgnored(in, plan)
	} else if done, err := ap.apply(in, plan, flush); !done {
		return err
	}
	op.entered()
	return nil
}

// finish makes e, which is now in place, the synced version.
func (ap *applier) finish(in *incoming, e *merkle.Entry) {
	h, before := ap.at(in.path).held, ap.tree.Get(in.path)
	if h != nil && h.Reason == index.HeldCrashRemnant && e.Live() || ap.lostVersions.Replaces(e, before) {
		ap.lostVersions.Report(in.path, lostversions.CrashRemnant)
	}
	if h != nil {
		ap.endHeld(in.path)
		ap.paths.setChange(in.path, nil)
		ap.markChanged(in.path)
	}
	if !in.own {
		ap.paths.dropSeekers(in.path, func(*peer) bool { return true })
		if ap.catalog.LastDisk(in.path).Kind == 0 {
			ap.mountView.showNotDownloaded(in.path, e)
			ap.backlog.notePrevious(in.path, before, e)
		}
		ap.auditIncoming(in, e)
		ap.splits.Joining(in.path, in.theirs, e)
		ap.setSynced(in.path, e, in.source(e))
		ap.dropSharedMemory(in.path, before, e)
	}
	if len(ap.at(in.path).incoming) <= 1 {
		ap.search.lost.Resolve(in.path)
	}
	if in.dirMTime != 0 && e.IsDir() {
		ap.noteDirMTime(in.path, in.dirMTime)
	}
	ap.scanner.rereadOwnRules(in.path)
	ap.mountView.noteArrived(in.path, e)
	if e.IsDir() {
		ap.scanner.clearKeptDir(in.path)
		ap.noteVacated(in.path)
	}
	if c, ok := reconcile.ParseCopy(in.path); ok && reconcile.IsCopy(in.path, e) {
		ap.bases.NoteConflict(in.path, c.Path, e)
	}
	ap.log.Debug("applied", "path", in.path, "kind", e.Kind.String())
	if !ap.mountView.isHiddenDownload(in) {
		ap.noteApplied(in, before, e)
	}
}

// applyCopyOfTheirs is apply for a conflict that this node's version wins: the peer's becomes a conflict copy.
func (ap *applier) applyCopyOfTheirs(in *incoming, plan reconcile.Plan, flush flushFunc) (done bool, err error) {
	if copyPlan := reconcile.Merge(plan.CopyPath, ap.tree.Get(plan.CopyPath), plan.CopyEntry()); copyPlan.Entry != nil {
		if ap.paths.publishesFirst(plan.CopyPath) {
			return false, waitFor(plan.CopyPath)
		}
		if done, err := ap.applyAsCopy(in, plan, copyPlan, flush); !done {
			return false, err
		}
		ap.noteConflict(in, plan.CopyPath, plan.Copy)
	}
	if ap.useOf(in.path).Waited {
		ap.editors.SavedUnseen(in.path)
	}
	if plan.Entry == nil {
		return true, nil
	}
	mine := ap.tree.Get(in.path)
	if ap.at(in.path).is(onHold) && plan.KeepsContent(mine) {
		ap.applyInTree(in, plan.Entry)
		return true, nil
	}
	var put placer.Put
	if mine != nil && merkle.SameContent(mine, plan.Entry) {
		put = ap.newPut(in.path, plan.Entry, &in.content, nil)
		put.DirMTime, put.InPlace = in.dirMTime, true
	} else if put, err = ap.putOf(in, plan.Entry, nil); err != nil {
		return false, err
	}
	return ap.applyPut(in, put, nil, flush)
}

// applyAsCopy applies a version as the conflict copy that plan makes of it. copyPlan is the plan for that path.
func (ap *applier) applyAsCopy(in *incoming, plan, copyPlan reconcile.Plan, flush flushFunc) (done bool, err error) {
	beside := &incoming{path: plan.CopyPath, theirs: plan.Copy, from: in.from, isCopy: true, content: in.content.Take()}
	done, err = ap.apply(beside, copyPlan, flush)
	in.content = beside.content // for the next try
	return done, err
}

// verifyUnchanged checks that a path on disk matches its record, before e is put there.
func (ap *applier) verifyUnchanged(path string, e *merkle.Entry) error {
	if ap.at(path).held != nil {
		return ap.asUndone(path) // the local difference is known, and is to be displaced
	}
	if ap.reread.Has(path, reread.Boot) {
		ap.scanner.readAheadOfBacklog(path)
		return errChangedHere
	}
	have := ap.catalog.LastDisk(path)
	examined := ap.catalog.Scanned() && !ap.paths.inUnreadDir(path)
	if have.Kind == 0 && examined && (e.Kind == merkle.File || e.Kind == merkle.Symlink) {
		return nil // The put replaces nothing. Until the path is examined, though, the same file may already be there.
	}
	info, err := ap.root.Lstat(path)
	sameDir := have.Kind == merkle.Dir && info.Kind == safefs.Dir && have.Mode == info.Mode // with any inode
	switch {
	case ap.isAbsent(path, err):
		if have.Kind == 0 {
			return nil
		}
	case err != nil:
		return err
	case (folder.SameDisk(have, info) || sameDir) && ap.scanner.attributesAsRecorded(path, info):
		return nil
	}
	if err := ap.mismatchError(path); err != errIgnoredInTheWay || e.Live() || have.Kind != 0 {
		return err
	}
	return nil // there is nothing to delete
}

// mismatchError scans a path that does not match its record, and returns why nothing can be put there.
func (ap *applier) mismatchError(path string) error {
	ap.markForScan(path)
	if now := ap.folder.DiskAt(path); now.Kind != 0 && ap.ignores(path, now.Kind == merkle.Dir) {
		return errIgnoredInTheWay
	}
	return errChangedHere
}

// applyInTree makes e the synced entry without changing the disk. If e is nil, the old entry stays.
func (ap *applier) applyInTree(in *incoming, e *merkle.Entry) {
	switch {
	case e != nil:
		ap.auditIncoming(in, e)
		ap.splits.Joining(in.path, in.theirs, e)
		ap.setSynced(in.path, e, in.source(e))
	case in.dirMTime != 0 && ap.tree.Get(in.path).IsDir() && !ap.catalog.Seen().Covers(in.theirs.Version.Vector):
		ap.noteDirMTime(in.path, in.dirMTime)
	}
}
