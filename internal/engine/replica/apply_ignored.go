package replica

import (
	"errors"
	"io/fs"
	"slices"

	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file has what a peer's version does at an ignored path. scan_ignored.go has the rule.

// ignoresIncoming reports whether the path of a peer's version is ignored or left out here.
func (ap *applier) ignoresIncoming(in *incoming) bool {
	if in.theirs.Live() {
		return ap.leavesOut(in) || ap.rules.Ignored(in.path, in.theirs.IsDir()) && !ap.mayBeTracked(in)
	}
	if h := ap.at(in.path).held; h != nil && ap.catalog.Unselected(in.path, true) { // it may have no record
		return ap.scanner.ignoresChange(h.change)
	}
	return ap.catalog.IgnoresKnown(in.path) && !ap.ignoredByItsDeletion(in.path)
}

// mayBeTracked reports whether a live version is applied although a .gitignore matches it. Its author did not ignore
// it, and no index here can say that git does not track it. It replaces nothing but the synced version.
func (ap *applier) mayBeTracked(in *incoming) bool {
	mine := ap.tree.Get(in.path)
	if in.own && !ap.catalog.IsWithheld(in.path) || mine != nil && reconcile.Concurrent(mine, in.theirs) || !ap.rules.Unindexed(in.path, in.theirs.IsDir()) {
		return false
	}
	info, err := ap.root.Lstat(in.path)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist) && ap.catalog.LastDisk(in.path).Kind == 0
	}
	have := ap.catalog.ReplaceableDisk(in.path)
	return have.Kind == in.theirs.Kind && folder.SameDisk(have, info)
}

// ignoredByItsDeletion reports whether an unchanged path has only become ignored along with a peer's deletion of it, or
// may have been tracked until then.
func (ap *applier) ignoredByItsDeletion(path string) bool {
	have := ap.catalog.ReplaceableDisk(path)
	isDir := have.Kind == merkle.Dir
	if have.Kind == 0 || !ap.rules.Untracked(path, isDir) && !ap.rules.Unindexed(path, isDir) {
		return false
	}
	if isDir { // it stays, without a report, for the ignored files in it
		entries, _ := ap.root.ReadDir(path)
		return !slices.ContainsFunc(entries, func(e safefs.Entry) bool { return !ap.isLive(merkle.Join(path, e.Name)) })
	}
	info, err := ap.root.Lstat(path)
	return err == nil && folder.SameDisk(have, info)
}

// applyIgnored carries out a plan for an ignored path in the tree, and leaves the disk alone.
func (ap *applier) applyIgnored(in *incoming, plan reconcile.Plan) {
	mine, rec := ap.tree.Get(in.path), ap.catalog.Record(in.path)
	switch {
	case plan.Copy == nil || !merkle.SameEntry(plan.Copy, mine) || !ap.isNotDownloaded(in.path):
	case !reconcile.Concurrent(mine, in.theirs): // a save that a disk has lost: perhaps no other node knows of it
		if ap.tree.Get(plan.CopyPath) == nil {
			ap.setSynced(plan.CopyPath, plan.CopyEntry(), nil)
		}
	case mine.Version.Author == ap.self:
		return // it may be a rename that no peer knows of yet
	}
	withholds := ap.catalog.CurrentDisk(in.path).Kind == merkle.File && ap.catalog.Withholds(in.path)
	if withholds && plan.Copy == in.theirs && len(in.suppliers()) > 0 { // no peer gets the winner, so none could resolve it
		plan = reconcile.Plan{Entry: in.theirs, Copy: mine}
	}
	loses := plan.Copy != nil && merkle.SameEntry(plan.Copy, mine)
	if plan = plan.LeftToOthers(in.theirs); plan.Entry == nil {
		return
	}
	switch {
	case rec == nil || rec.Disk().Kind == 0 || mine.ContentHash() == plan.Entry.ContentHash():
	case plan.Entry.Kind != rec.Disk().Kind, loses && !rec.Behind: // it may be the only copy, so it counts as a new file from now on
		ap.dropDisk(in.path)
	case rec.Disk().Kind != merkle.Dir:
		rec.Ignored, rec.Behind = true, true
		rec.SetBlocks(nil)
		ap.markChanged(in.path)
	}
	in.dirMTime = 0
	if ap.finish(in, plan.Entry); mine.IsDir() && !plan.Entry.Live() && ap.folder.DiskAt(in.path).Kind != merkle.Dir {
		ap.markForComparison(in.path) // see hidesIgnoredDir
	}
}

// applyWithheld is applyIgnored for a version whose content no peer serves. If it conflicts with a file here, it is
// dropped: the node that withholds it takes this one's version instead, and keeps its own file.
func (ap *applier) applyWithheld(in *incoming, plan reconcile.Plan) {
	if plan.Copy != nil && ap.catalog.CurrentDisk(in.path).Kind != 0 {
		return
	}
	if !in.own {
		ap.applyIgnored(in, plan)
		ap.markForComparison(in.path) // what is on the disk may count as new
	}
	e := ap.tree.Get(in.path)
	lacks := e.Live() && merkle.SameContent(e, in.theirs) && ap.catalog.CurrentDisk(in.path).Kind == 0
	if lacks && !ap.catalog.IsWithheld(in.path) {
		ap.catalog.SetWithheld(in.path, true)
		ap.markChanged(in.path)
	}
}

// needsRuleFile reports whether in deletes a rule file only because a file or link replaces a directory above it, which
// has to stay for what the rules ignore.
func (ap *applier) needsRuleFile(in *incoming) bool {
	if in.theirs.Live() || !catalog.IsRuleFile(in.path) {
		return false
	}
	replaces := func(next *incoming) bool { return next.theirs.Live() && !next.theirs.IsDir() }
	for dir := dirOf(in.path); dir != ""; dir = dirOf(dir) {
		if slices.ContainsFunc(ap.at(dir).incoming, replaces) {
			return ap.rules.InUse(in.path, ap.isLive)
		}
	}
	return false
}

// leavesOut reports whether a live version is not downloaded, because it is not selected.
func (ap *applier) leavesOut(in *incoming) bool {
	if !ap.catalog.LeavesOut(in.path, in.theirs.IsDir()) || ap.at(in.path).is(onHold) {
		return false
	}
	return ap.catalog.IsLeftOut(in.path) || !ap.accompanies(in.path)
}
