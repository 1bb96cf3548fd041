package replica

import (
	"errors"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/pkg/fs/safefs"
)

// Ignored paths follow one rule: a local change never changes the tree, and a peer's change changes the tree but never
// the disk. So all trees become equal, whatever each machine ignores, and ignoring a path deletes it nowhere. An entry
// that is not on disk is fetched once no rule matches it. While a path is ignored, its record has the flag Ignored, so
// a file that goes missing does not count as deleted. The one exception is mayBeTracked.
// internal/folder/rules_sticky.go decides when a path stops being ignored.

// errIgnoredInTheWay reports that an ignored file is at the path of a peer's version.
var errIgnoredInTheWay = errors.New("an ignored file is in the way, and is never replaced")

// foundIgnored handles an ignored path that exists on disk.
func (sc *scanner) foundIgnored(path string, info safefs.Info, trigger changecheck.Trigger) {
	sc.rules.NoteIgnored(path, info.Kind == safefs.Dir, sc.forRules)
	if sc.rules.Mounted(path) {
		sc.reportLeftOut(path, info)
	} else if len(sc.at(path).incoming) == 0 {
		sc.problem(path, "", "")
	}
	if have := sc.catalog.CurrentDisk(path).Kind; have != 0 && (have == merkle.Dir) != (info.Kind == safefs.Dir) && !sc.catalog.IgnoresKnown(path) {
		sc.foundMissing(path, trigger) // an ignored file of another kind has replaced the synced one
		return
	}
	sc.recordIgnored(path)
	if rec := sc.catalog.Record(path); info.Kind == safefs.Dir || (rec != nil && rec.Disk().Kind == merkle.Dir) {
		for below := range sc.tree.All(path) {
			sc.recordIgnored(below)
		}
	}
	sc.resume(path)
}

// hidesIgnoredDir reports, also to the user, whether a file has the name of a synced directory that is ignored here.
// The file cannot be sent: a directory wins a conflict, and this node would not apply that.
func (sc *scanner) hidesIgnoredDir(path string, info safefs.Info) bool {
	if info.Kind == safefs.Dir || sc.tree.Kind(path) != merkle.Dir || !sc.ignores(path, true) {
		return false
	}
	sc.problem(path, "other machines have a directory of this name, which is ignored here", "rename this file")
	return true
}

// recordIgnored records a path as ignored. It drops an unpublished change there, and later changes do not count.
// Beside a rule file that was never readable, they count when that is repaired or deleted.
func (sc *scanner) recordIgnored(path string) {
	sc.sharedMemory.note(path)
	sc.paths.setChange(path, nil)
	reverting := sc.at(path).held.why().Reverting
	sc.dropHold(path)
	if reverting {
		sc.backlog.withdraw(path)
	}
	if rec := sc.catalog.Record(path); rec != nil && rec.Disk().Kind != 0 && !rec.Ignored && !sc.rules.Unread(path) {
		rec.Ignored = true
		rec.ClearSuspect()
		sc.markChanged(path)
	}
}

// missingIgnored handles a missing path that is left out, or is or was ignored. It returns false if this is a deletion.
func (sc *scanner) missingIgnored(path string) bool {
	sc.recheckKeptDir(path)
	sc.selection.NoteMissing(path)
	sc.leaveToOthers(path)
	sc.reviewClash(path)
	rec := sc.catalog.Record(path)
	if sc.catalog.IgnoresKnown(path) || isOrphanedSharedMemory(sc.ledger, path) {
		sc.recordIgnored(path)
		sc.resume(path)
		return true
	}
	sc.paths.unmark(path, keptNonEmpty)
	if rec != nil && (rec.Ignored || rec.Behind) { // whoever has removed it has not seen the synced version
		sc.dropDisk(path)
	}
	if rec == nil || rec.Disk().Kind == 0 {
		if h := sc.at(path).held; h.fact() == reconcile.Undoing && h.attrs == nil { // it is as it was found
			return true
		}
		sc.unchanged(path)
		sc.markMissing(path)
		return true
	}
	return false
}

// endIgnored records that a path is no longer ignored. It returns true if a newer version is about to replace it.
func (sc *scanner) endIgnored(path string, info safefs.Info) bool {
	rec := sc.catalog.Record(path)
	if rec == nil || (!rec.Ignored && !rec.Behind) {
		return false
	}
	rec.Ignored = false
	sc.markChanged(path)
	if !rec.Behind {
		return false
	}
	if !folder.SameDisk(rec.Disk(), info) || !sc.tree.Get(path).Live() {
		sc.dropDisk(path)
		return false
	}
	sc.markMissing(path)
	sc.resume(path)
	return true
}

// ignoresChange reports whether what was found at a path is ignored.
func (sc *scanner) ignoresChange(c *change) bool {
	if c.attrs != nil {
		return sc.ignores(c.path, c.attrs.Kind == merkle.Dir)
	}
	return sc.catalog.IgnoresKnown(c.path)
}

// ignoresPart reports whether a path at or below from is ignored here, or would be after a move to to ("": no move). An
// operation on the whole subtree is then applied, or announced, path by path. What is not selected under either name
// can follow a peer's move, but not one made here: no peer may have those files under their new names.
func (sc *scanner) ignoresPart(from, to string, byPeer bool) bool {
	is := func(path string, isDir bool) bool {
		if path != from && appfiles.NamesSharedMemory(path) && sc.isLive(appfiles.Named(path).Root) { // it goes with its database
			return false
		}
		if to == "" {
			return sc.catalog.IgnoresKnown(path)
		}
		if sc.catalog.IsWithheld(path) { // no peer would serve it under a new name
			return true
		}
		there := to + path[len(from):]
		if byPeer && sc.rules.LeftOut(there, isDir) {
			if !sc.rules.LeftOut(path, isDir) {
				return true // it leaves this disk
			}
			if sc.catalog.LeavesOut(path, isDir) {
				return sc.accompanies(there) // it comes to this disk
			}
		}
		ignoredNow := sc.catalog.IgnoresKnown(path) && (sc.catalog.LeavesOut(path, isDir) || !sc.rules.UnreadWithin(from, path))
		return ignoredNow || sc.rules.Ignored(there, isDir) && !sc.rules.UnreadWithin(to, there)
	}
	found := is(from, sc.tree.Get(from).IsDir())
	for dir := range sc.tree.Parents(from) {
		if found {
			break
		}
		names := sc.tree.Names(dir)
		if len(sc.catalog.Withheld()) > 0 || sc.rules.MayExclude(dir, names) || to != "" && sc.rules.MayExclude(to+dir[len(from):], names) {
			for name, e := range sc.tree.Children(dir) {
				found = found || e.Live() && is(merkle.Join(dir, name), e.IsDir())
			}
		}
	}
	absent := func() bool { _, err := sc.root.Lstat(to); return err != nil }
	if to != "" && (byPeer || absent()) {
		sc.rules.Forget(to) // the directory is not there yet, and brings its own rules
	}
	return found
}

// exposesIgnored reports whether a peer's move would take an ignored file along to a name that is not ignored.
func (sc *scanner) exposesIgnored(from, to string) bool {
	defer sc.rules.Forget(to)
	return sc.rules.Exposes(from, to, sc.isLive)
}
