package replica

import (
	"slices"

	"resonate/beneath"
	"resonate/folder"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/state/catalog"
)

// This file has what a peer's version does at an ignored path, and fetches what is no longer ignored.

// ignoresIncoming reports whether the path of a peer's version is ignored or left out here.
func (r *Replica) ignoresIncoming(in *incoming) bool {
	if in.theirs.Live() {
		return r.leavesOut(in) || r.rules.Ignored(in.path, in.theirs.IsDir())
	}
	if h := r.at(in.path).held; h != nil && r.catalog.Unselected(in.path, true) { // it may have no record
		return r.ignoresChange(h.change)
	}
	return r.catalog.IgnoresKnown(in.path) && !r.ignoredByItsDeletion(in.path)
}

// ignoredByItsDeletion reports whether an unchanged path has only become ignored along with a peer's deletion of it.
func (r *Replica) ignoredByItsDeletion(path string) bool {
	have := r.catalog.CurrentDisk(path)
	if have.Kind == 0 || !r.ruleFiles.Untracked(path, have.Kind == merkle.Dir) {
		return false
	}
	if have.Kind == merkle.Dir { // it stays, without a report, for the ignored files in it
		entries, _ := r.root.ReadDir(path)
		return !slices.ContainsFunc(entries, func(e beneath.Entry) bool { return !r.isLive(merkle.Join(path, e.Name)) })
	}
	info, err := r.root.Lstat(path)
	return err == nil && folder.SameDisk(have, info)
}

// applyIgnored carries out a plan for an ignored path in the tree, and leaves the disk alone.
func (r *Replica) applyIgnored(in *incoming, plan reconcile.Plan) {
	mine, rec := r.tree.Get(in.path), r.catalog.Record(in.path)
	switch {
	case plan.Copy == nil || !merkle.SameEntry(plan.Copy, mine) || !r.isNotDownloaded(in.path):
	case !reconcile.Concurrent(mine, in.theirs): // a save that a disk has lost: perhaps no other node knows of it
		if r.tree.Get(plan.CopyPath) == nil {
			r.setSynced(plan.CopyPath, plan.Copy, nil)
		}
	case mine.Version.Author == r.self:
		return // it may be a rename that no peer knows of yet
	}
	loses := plan.Copy != nil && merkle.SameEntry(plan.Copy, mine)
	if plan = plan.LeftToOthers(in.theirs); plan.Entry == nil {
		return
	}
	switch {
	case rec == nil || rec.Disk().Kind == 0 || mine.ContentHash() == plan.Entry.ContentHash():
	case plan.Entry.Kind != rec.Disk().Kind, loses: // it may be the only copy, so it counts as a new file from now on
		r.dropDisk(in.path)
	case rec.Disk().Kind != merkle.Dir:
		rec.Ignored, rec.Behind = true, true
		rec.SetBlocks(nil)
		r.markChanged(in.path)
	}
	in.dirMTime = 0
	if r.finish(in, plan.Entry); mine.IsDir() && !plan.Entry.Live() && r.folder.DiskAt(in.path).Kind != merkle.Dir {
		r.markForComparison(in.path) // see hidesIgnoredDir
	}
}

// needsRuleFile reports whether in deletes a rule file only because a file or link replaces a directory above it, which
// has to stay for what the rules ignore.
func (r *Replica) needsRuleFile(in *incoming) bool {
	if in.theirs.Live() || !catalog.IsRuleFile(in.path) {
		return false
	}
	replaces := func(next *incoming) bool { return next.theirs.Live() && !next.theirs.IsDir() }
	for dir := dirOf(in.path); dir != ""; dir = dirOf(dir) {
		if slices.ContainsFunc(r.at(dir).incoming, replaces) {
			return r.rules.InUse(in.path, r.isLive)
		}
	}
	return false
}

// leavesOut reports whether a live version is not downloaded, because it is not selected.
func (r *Replica) leavesOut(in *incoming) bool {
	if !r.catalog.LeavesOut(in.path, in.theirs.IsDir()) || r.at(in.path).is(onHold) {
		return false
	}
	return r.catalog.IsLeftOut(in.path) || !r.accompanies(in.path)
}
