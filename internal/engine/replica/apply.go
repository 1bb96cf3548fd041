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

// A peer's version must replace a file that a user may be editing at that very moment, and the machine may lose power
// at any point. Neither may lose content. Once the content is in a temporary file (apply_fetch.go), a version takes
// these steps:
//
//	verify   The path must match its record. Otherwise the user's change is scanned and published first.
//	prepare  The change on disk, a put, is described to package placer, which logs its intent (apply_put.go).
//	flush    The content and the intent become durable, usually in the background (apply_durable.go).
//	         The version then starts again at verify.
//	swap     The placer swaps the file in, and the record is updated. The old file, now displaced, goes to
//	         the history or becomes a conflict copy.
//	commit   The entry enters the tree (finish).
//
// In docs/architecture.md, the first four steps are called Swap, and the last one Commit. In the names of functions
// such as commitPut, to commit a put means to swap it in. The index is not written in any of these steps: at the end of
// a turn, catalog.CommitWhenDue writes the changed entries and records of many versions together.
//
// If a step fails or has to wait, the version stays queued, and apply_failed.go decides when it is retried.
//
// These invariants hold:
//
//   - The swap, the record and the tree change in one call on the loop, so the swap's event finds no local change.
//   - A version never overwrites a file. The placer checks the displaced file, and puts it back if a user has just
//     written to it.
//
// This file has the sequence, including conflict copies. The other apply_ files each handle one step or special case.

// apply carries out a plan on disk, in the records and in the tree, and reports whether it is complete. If the path
// does not match its record, apply changes nothing and returns errChangedHere, so that the user's change is published
// first. done is false without an error if the flush to disk continues in the background.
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
	// The synced version has lost the conflict, but the disk has a held change in its place. A node that has the losing
	// content makes the conflict copy.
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

// putOf describes the change on disk (the put) that gives in.path the entry e, which results from the incoming version.
// over is the local change that e was merged from, or nil. A file that already has the right content only gets new
// metadata, unless it needs a new inode or becomes a hard link to another file.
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

// applyPut makes the change on disk that put describes, and enters the incoming version in the tree. loser is the entry
// for the conflict copy of the displaced file, or nil. done is false without an error if the flush to disk continues in
// the background.
func (ap *applier) applyPut(in *incoming, put placer.Put, loser *merkle.Entry, flush flushFunc) (done bool, err error) {
	if put.Action() == placer.RemoveDir && put.Entry.Live() && ap.hasLive(in.path) {
		return ap.applyOverLiveDir(in, put.Entry, flush)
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

// commitVersion makes the prepared change p on disk for an incoming version. The file that it replaces becomes a
// conflict copy if p names one, and otherwise goes to the history.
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
			ap.keepAsConflictCopy(in, d, loser)
		case in.own:
			ap.keepDisplaced(d)
		default:
			ap.keepSuperseded(d, in.theirs)
		}
	})
}

// keepAsConflictCopy renames d, the file that an incoming version has just replaced, to its conflict copy, and adds the
// copy to the tree with the entry loser. If loser is nil, the file was never synced, and the scanner finds the copy as
// a new file.
func (ap *applier) keepAsConflictCopy(in *incoming, d placer.Displaced, loser *merkle.Entry) {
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

// indexedBlocks returns the block list that the index stores for path, if that list describes the content of e.
// Otherwise it returns nil.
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

// applyOwn applies a plan that this node has made itself, with the stamp of op. If the path is ignored here, only the
// tree changes.
func (ap *applier) applyOwn(in *incoming, plan reconcile.Plan, op operation, flush flushFunc) error {
	if ap.ignoresIncoming(in) {
		ap.applyIgnored(in, plan)
	} else if done, err := ap.apply(in, plan, flush); !done {
		return err
	}
	op.entered()
	return nil
}

// finish makes e the synced version of in.path, after the disk has been dealt with. A local change that was held back
// at the path is dropped. finish also notifies everything that depends on the new version.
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

// applyCopyOfTheirs applies a conflict that this node's version wins. It first stores the peer's version as a conflict
// copy, and then gives the path the joined entry.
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

// applyAsCopy puts the content of in at plan.CopyPath, as a conflict copy. copyPlan is the plan for the copy's path.
func (ap *applier) applyAsCopy(in *incoming, plan, copyPlan reconcile.Plan, flush flushFunc) (done bool, err error) {
	beside := &incoming{path: plan.CopyPath, theirs: plan.Copy, from: in.from, isCopy: true, content: in.content.Take()}
	done, err = ap.apply(beside, copyPlan, flush)
	in.content = beside.content // in keeps any unused content for a retry
	return done, err
}

// verifyUnchanged checks that path has no undiscovered local change, before e is put there. If it has one, the path is
// marked for a scan, and the error is errChangedHere or errIgnoredInTheWay.
func (ap *applier) verifyUnchanged(path string, e *merkle.Entry) error {
	if ap.at(path).held != nil {
		return ap.asUndone(path) // the held local change is known, and is to be replaced
	}
	if ap.reread.Has(path, reread.Boot) {
		ap.scanner.readAheadOfBacklog(path)
		return errChangedHere
	}
	have := ap.catalog.LastDisk(path)
	examined := ap.catalog.Scanned() && !ap.paths.inUnreadDir(path)
	if have.Kind == 0 && examined && (e.Kind == merkle.File || e.Kind == merkle.Symlink) {
		return nil // The new file replaces nothing. Before the path is scanned, an equal file could be there.
	}
	info, err := ap.root.Lstat(path)
	sameDir := have.Kind == merkle.Dir && info.Kind == safefs.Dir && have.Mode == info.Mode // the inode may differ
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

// mismatchError schedules a scan of a path that does not match its record, and returns the error that says why no
// version can be put there.
func (ap *applier) mismatchError(path string) error {
	ap.markForScan(path)
	if now := ap.folder.DiskAt(path); now.Kind != 0 && ap.ignores(path, now.Kind == merkle.Dir) {
		return errIgnoredInTheWay
	}
	return errChangedHere
}

// applyInTree makes e the synced entry without changing the disk. If e is nil, the old entry stays, and only a
// directory's announced mtime may be noted.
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
