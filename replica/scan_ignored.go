package replica

import (
	"cmp"
	"errors"

	"resonate/beneath"
	"resonate/folder"
	"resonate/ignore"
	"resonate/merkle"
	"resonate/reconcile"
)

// Ignored paths follow one rule: a local change never changes the tree, and a peer's change changes the tree but never
// the disk. So all trees become equal, whatever each machine ignores, and ignoring a path deletes it nowhere. An entry
// that is not on disk is fetched once no rule matches it. While a path is ignored, its record has the flag Ignored, so
// a file that goes missing does not count as deleted.

// errIgnoredInTheWay reports that an ignored file is at the path of a peer's version.
var errIgnoredInTheWay = errors.New("an ignored file is in the way, and is never replaced")

// foundIgnored handles an ignored path that exists on disk.
func (r *Replica) foundIgnored(path string, info beneath.Info, scan bool) {
	r.rules.NoteIgnored(path, info.Kind == beneath.Dir)
	if r.rules.Mounted(path) {
		r.reportLeftOut(path, info)
	} else if len(r.at(path).incoming) == 0 {
		r.problem(path, "", "")
	}
	if have := r.catalog.CurrentDisk(path).Kind; have != 0 && (have == merkle.Dir) != (info.Kind == beneath.Dir) && !r.catalog.IgnoresKnown(path) {
		r.foundMissing(path, scan) // an ignored file of another kind has replaced the synced one
		return
	}
	r.markIgnored(path)
	if rec := r.catalog.Record(path); info.Kind == beneath.Dir || (rec != nil && rec.Disk().Kind == merkle.Dir) {
		for below := range r.tree.All(path) {
			r.markIgnored(below)
		}
	}
	r.resume(path)
}

// hidesIgnoredDir reports, also to the user, whether a file has the name of a synced directory that is ignored here.
// The file cannot be sent: a directory wins a conflict, and this node would not apply that.
func (r *Replica) hidesIgnoredDir(path string, info beneath.Info) bool {
	if info.Kind == beneath.Dir || !r.tree.Get(path).IsDir() || !r.ignores(path, true) {
		return false
	}
	r.problem(path, "other machines have a directory of this name, which is ignored here", "rename this file")
	return true
}

// markIgnored marks a path as ignored. It drops an unpublished change there, and later changes do not count.
// Beside a rule file that was never readable, they count when that is repaired or deleted.
func (r *Replica) markIgnored(path string) {
	r.paths.setChange(path, nil)
	reverting := r.at(path).held.why().Reverting
	r.dropHold(path)
	if reverting {
		r.withdraw(path)
	}
	if rec := r.catalog.Record(path); rec != nil && rec.Disk().Kind != 0 && !rec.Ignored && !r.rules.Unread(path) {
		rec.Ignored = true
		rec.Acquit()
		r.markChanged(path)
	}
}

// missingIgnored handles a missing path that is left out, or is or was ignored. It returns false if this is a deletion.
func (r *Replica) missingIgnored(path string) bool {
	r.noteLeftShrank(path)
	r.selection.NoteMissing(path)
	r.leaveToOthers(path)
	r.reviewClash(path)
	rec := r.catalog.Record(path)
	if r.catalog.IgnoresKnown(path) {
		r.markIgnored(path)
		r.resume(path)
		return true
	}
	r.paths.unmark(path, leftBehind)
	if rec != nil && (rec.Ignored || rec.Behind) { // whoever has removed it has not seen the synced version
		r.dropDisk(path)
	}
	if rec == nil || rec.Disk().Kind == 0 {
		if h := r.at(path).held; h.fact() == reconcile.Undoing && h.attrs == nil { // it is as it was found
			return true
		}
		r.unchanged(path)
		r.markMissing(path)
		return true
	}
	return false
}

// noteLeftShrank notes that path is gone. If its directory was left behind, that may be removable now.
func (r *Replica) noteLeftShrank(path string) {
	if dir := dirOf(path); r.at(dir).is(leftBehind) {
		r.paths.mark(dir, deletePending)
		r.loop.WakeIn(0)
	}
}

// unmarkIgnored unmarks a path that is no longer ignored. It returns true if a newer version is about to replace it.
func (r *Replica) unmarkIgnored(path string, info beneath.Info) bool {
	rec := r.catalog.Record(path)
	if rec == nil || (!rec.Ignored && !rec.Behind) {
		return false
	}
	rec.Ignored = false
	r.markChanged(path)
	if !rec.Behind {
		return false
	}
	if !folder.SameDisk(rec.Disk(), info) || !r.tree.Get(path).Live() {
		r.dropDisk(path)
		return false
	}
	r.markMissing(path)
	r.resume(path)
	return true
}

// ignoresChange reports whether what was found at a path is ignored.
func (r *Replica) ignoresChange(c *change) bool {
	if c.attrs != nil {
		return r.ignores(c.path, c.attrs.Kind == merkle.Dir)
	}
	return r.catalog.IgnoresKnown(c.path)
}

// ignoresPart reports whether a path at or below from is ignored here, or would be after a move to to ("": no move). An
// operation on the whole subtree is then applied, or announced, path by path. What is not selected under either name
// can follow a peer's move, but not one made here: no peer may have those files under their new names.
func (r *Replica) ignoresPart(from, to string, byPeer bool) bool {
	is := func(path string, isDir bool) bool {
		if to == "" {
			return r.catalog.IgnoresKnown(path)
		}
		there := to + path[len(from):]
		if byPeer && r.rules.LeftOut(there, isDir) {
			if !r.rules.LeftOut(path, isDir) {
				return true // it leaves this disk
			}
			if r.catalog.LeavesOut(path, isDir) {
				return r.accompanies(there) // it comes to this disk
			}
		}
		return r.catalog.IgnoresKnown(path) || r.rules.Ignored(there, isDir)
	}
	found := is(from, r.tree.Get(from).IsDir())
	for dir := range r.tree.Parents(from) {
		if found {
			break
		}
		if names := r.tree.Names(dir); r.rules.MayExclude(dir, names) || to != "" && r.rules.MayExclude(to+dir[len(from):], names) {
			for name, e := range r.tree.Children(dir) {
				found = found || e.Live() && is(merkle.Join(dir, name), e.IsDir())
			}
		}
	}
	absent := func() bool { _, err := r.root.Lstat(to); return err != nil }
	if to != "" && (byPeer || absent()) {
		r.rules.Forget(to) // the directory is not there yet, and brings its own rules
	}
	return found
}

// exposesIgnored reports whether a peer's move would take an ignored file along to a name that is not ignored.
func (r *Replica) exposesIgnored(from, to string) bool {
	defer r.rules.Forget(to)
	return r.rules.Exposes(from, to, r.isLive)
}

// retryLeftBehind retries the deletion of the directories that were left behind: their contents may be gone.
func (r *Replica) retryLeftBehind() {
	for dir := range r.paths.with(leftBehind) {
		if r.catalog.Record(dir) == nil || r.catalog.CurrentDisk(dir).Kind != merkle.Dir || r.tree.Get(dir).Live() {
			r.endLeft(dir)
			continue
		}
		r.paths.mark(dir, deletePending)
	}
}

// endLeft notes that a directory that was left behind is gone or live again. Its rule file is no longer ignored.
func (r *Replica) endLeft(dir string) {
	if !r.at(dir).is(leftBehind) {
		return
	}
	r.paths.unmark(dir, leftBehind)
	r.problem(dir, "", "")
	r.markForComparison(merkle.Join(dir, ignore.Name))
}

// leaveToOthers is called for a directory that is gone from the disk. That is no deletion if it stands for more.
func (r *Replica) leaveToOthers(dir string) {
	if r.catalog.LastDisk(dir).Kind == merkle.Dir && r.catalog.StandsForMore(dir) {
		r.dropDisk(dir)
	}
}

func (r *Replica) hasClash(path string) bool {
	return r.at(path).is(troubled) && r.problems.Of(clashOwner, path) != nil
}

// reviewClash clears a reported clash that has ended, and scans what that has kept from being sent.
func (r *Replica) reviewClash(path string) {
	if r.hasClash(path) && !r.catalog.StillClashes(path) {
		r.problems.Clear(clashOwner, path)
		r.watcher.Recheck(cmp.Or(dirOf(path), "."))
	}
}
