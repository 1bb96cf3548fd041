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

// Machines may ignore different paths, and must still reach equal trees without deleting each other's files. So one
// rule holds at an ignored path: a local change never changes the tree, and a peer's change changes the tree but never
// the disk (apply_ignored.go, where mayBeTracked is the only exception).
//
// The record of an ignored path has the flag Ignored, so a file that goes missing does not count as deleted. If a
// peer's version has replaced the recorded one in the tree, the record also has the flag Behind. Once no rule matches
// the path, a missing or outdated file is fetched. internal/folder/rules_sticky.go decides when that is.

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

// hidesIgnoredDir reports whether the file at path has the name of a synced directory that is ignored here, and if so
// reports a problem. The file cannot be published: the directory would win the conflict, and this node would never
// apply that result.
func (sc *scanner) hidesIgnoredDir(path string, info safefs.Info) bool {
	if info.Kind == safefs.Dir || sc.tree.Kind(path) != merkle.Dir || !sc.ignores(path, true) {
		return false
	}
	sc.problem(path, "other machines have a directory of this name, which is ignored here", "rename this file")
	return true
}

// recordIgnored drops any pending change or hold at an ignored path, and sets the flag Ignored in its record. It does
// not set the flag if the path is ignored only because a rule file was never readable. Local changes then count as soon
// as that file is repaired or deleted.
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

// missingIgnored handles a missing path whose absence must not be published as a deletion, because it is or was ignored
// or unselected, or has no record. The synced version is fetched if it belongs here. It returns false if a user has
// really deleted the path.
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
	if rec != nil && (rec.Ignored || rec.Behind) { // the user has not removed the synced version, so this is no deletion
		sc.dropDisk(path)
	}
	if rec == nil || rec.Disk().Kind == 0 {
		if h := sc.at(path).held; h.fact() == reconcile.Undoing && h.attrs == nil { // this deletion is already known
			return true
		}
		sc.unchanged(path)
		sc.markMissing(path)
		return true
	}
	return false
}

// endIgnored clears the flag Ignored of a path that no rule matches any more. It returns true if the file is an
// unchanged older version. The synced version is then fetched, and the scan of the path ends.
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

// ignoresChange reports whether the path of c is ignored, as the kind of file that c has found or deletes.
func (sc *scanner) ignoresChange(c *change) bool {
	if c.attrs != nil {
		return sc.ignores(c.path, c.attrs.Kind == merkle.Dir)
	}
	return sc.catalog.IgnoresKnown(c.path)
}

// ignoresPart reports whether any path at or below from is ignored here, or would be ignored after a move to to. If to
// is "", there is no move. When it returns true, an operation on the whole subtree must be applied or announced path by
// path.
//
// byPeer says that a peer has made the move. Paths that are unselected under both names can follow a peer's move. They
// cannot follow a local one, because perhaps no peer has those files under their new names.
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
