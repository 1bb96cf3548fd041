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

// This file applies a peer's version at a path that is ignored or not selected here: the tree changes, and the disk
// does not. scan_ignored.go explains the rule.

// ignoresIncoming reports whether in must leave the disk alone, because its path is ignored or not selected here.
func (ap *applier) ignoresIncoming(in *incoming) bool {
	if in.theirs.Live() {
		return ap.leavesOut(in) || ap.rules.Ignored(in.path, in.theirs.IsDir()) && !ap.mayBeTracked(in)
	}
	if h := ap.at(in.path).held; h != nil && ap.catalog.Unselected(in.path, true) { // it may have no record
		return ap.scanner.ignoresChange(h.change)
	}
	return ap.catalog.IgnoresKnown(in.path) && !ap.ignoredByItsDeletion(in.path)
}

// mayBeTracked reports whether a live version is written to disk although a .gitignore matches it. Its author did not
// ignore it, so git probably tracks it, and this node has no git index that could say otherwise. The path must be free,
// or have the unchanged synced version.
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

// ignoredByItsDeletion reports whether a peer's deletion is applied to path although a .gitignore matches it. git rm
// also removes a tracked file from git's index, which can make the file ignored here just before its deletion arrives.
// The file must be unchanged, and a directory must contain only synced names.
func (ap *applier) ignoredByItsDeletion(path string) bool {
	have := ap.catalog.ReplaceableDisk(path)
	isDir := have.Kind == merkle.Dir
	if have.Kind == 0 || !ap.rules.Untracked(path, isDir) && !ap.rules.Unindexed(path, isDir) {
		return false
	}
	if isDir { // a directory with ignored files in it stays, and that is not reported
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
		return // this node's version may be a rename that no peer knows of yet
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
	case plan.Entry.Kind != rec.Disk().Kind, loses && !rec.Behind: // it may be the only copy: treat it as a new file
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

// applyWithheld applies a version whose content no peer will send, in the tree only. If the version conflicts with a
// file on this disk, it is dropped. The node that withholds it then takes this node's version into its tree, and keeps
// its own file.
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

// needsRuleFile reports whether in deletes a file of ignore rules that is still needed. That is so if a file or link is
// to replace a directory above it, but the directory has to stay because of files that the rule file ignores.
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
