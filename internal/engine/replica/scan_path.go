package replica

import (
	"syscall"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/sys/errkind"
	"resonate/watcher"
)

// Every local change must be found, without reading files that have not changed. Events cannot be trusted for that:
// they come late, can be lost, and are also raised by the node's own writes. So an event only names a path to look at,
// and so do a walk (scan_walk.go) and another part's mark. Whatever has named the path is its trigger.
//
// To scan a path means to stat it, and to compare the result with its record. The outcomes are:
//
//	unchanged  It matches the record. Any pending change or hold is dropped (scan_file.go).
//	ignored    It is left alone (scan_ignored.go).
//	missing    It gets a change without attributes, which is a deletion (scan_missing.go).
//	moved      Its inode is recorded elsewhere, so it waits for the decision on a rename (scan_moves.go).
//	changed    It gets a change. A file whose content may differ is read by a worker first (scan_read.go).
//
// The scanner's evidence says what the events in hand prove, for example that a file was only renamed and need not be
// read: see package changecheck. ledger.changed records each new change in the path table, and approvals.triageFound
// picks it up there.
//
// These invariants hold:
//
//   - A path may be scanned at any time, and as often as needed, because only the disk and the record decide.
//   - Within a batch or a listing, ignore rules come first, so that no path is judged by old rules. Missing paths
//     come next, so that a new name can be paired with its old one.

// observe handles a batch of events from the watcher. It rereads the ignore rules that have changed, scans the paths
// that are gone, and then those that exist.
//
// An ordinary save of a file goes from here to found and foundFile, and then to hash, which queues the file for a
// worker. In a later turn, hashed takes the worker's result and calls foundContent, which records the change with
// ledger.changed. The other calls here concern renames, removed or new directories, open files, mounts and lost events.
func (sc *scanner) observe(b watcher.Batch) {
	sc.reports++
	sc.unfinished.observe(b)
	sc.scanClosed()                // first, because the events may claim that only the mtime has changed
	for _, path := range b.Paths { // rules first, because they apply to the other paths of the batch
		if dir, affects := sc.rules.DependOn(path); affects && (dir == "" || sc.folder.DiskAt(dir).Kind == merkle.Dir) {
			sc.refreshRules(dir)
		}
	}
	for _, m := range b.Renames {
		sc.editors.NoteRename(m.From, m.To)
		sc.renames.Reported(m.From, m.To, sc.catalog.CurrentDisk(m.From).Kind == merkle.File)
	}
	if b.Tree.From != "" {
		sc.observeMovedTree(b.Tree)
	}
	var there []statResult
	defer sc.evidence.Use(b.Change)()
	lost := sc.lostDirs()
	for _, path := range b.Paths { // missing paths first: they may have been moved
		if path == "." {
			sc.foundGoneIn("", changecheck.ByEvent)
		}
		if path == "." || lost.scanAbove(path) {
			continue
		}
		info, err := sc.root.Lstat(path)
		sc.noteUnknownName(path, info, folder.Absent(err))
		if err != nil || folder.IsOurs(path) {
			sc.scanPath(path, changecheck.ByEvent)
		} else {
			if sc.rules.IsBind(path, info) {
				sc.foundBind(path, info.Inode)
			}
			if sc.replacesDir(path, info) {
				sc.noteReplaced(path, info)
			}
			there = append(there, statResult{path, info})
		}
	}
	sc.foundOtherSpellingsGone(b.Paths)
	if !sc.catalog.Scanned() || sc.evidence.AwaitsScan(sc.scans > 0) {
		sc.findEarlierMoves(there)
	}
	for _, s := range sc.reportedNew(there) {
		if sc.folder.Volume.Positional && s.info.Kind == safefs.File && sc.replacedByProgram(s.path, b) {
			sc.forceRehash(s.path) // it may have the ID, size and date of the old one, and FAT has no ctime
		}
		saved := sc.savedOver(s.path, b)
		// This is the ordinary case: the reported path exists, and is compared with its record.
		sc.found(s.path, s.info, changecheck.ByEvent)
		if saved {
			sc.renames.Explain(sc.catalog.CurrentDisk(s.path).Inode)
		}
		sc.readIfClosed(s.path)
	}
	for _, dir := range b.Rescan {
		c := b.Change(dir)
		if dir == "." {
			dir = ""
		}
		if c != watcher.Attributes {
			sc.evidence.MissingBelow(dir)
		}
		sc.startScan(dir, false)
		if dir == "" && c != watcher.Attributes {
			sc.deferDeletions()
		}
	}
}

// scanMarked scans the paths for which other parts of the replica have requested a scan, by setting the flag mustScan.
func (sc *scanner) scanMarked() {
	for _, path := range sc.paths.sorted(mustScan) {
		trigger := sc.at(path).trigger
		sc.paths.unmark(path, mustScan)
		sc.scanPath(path, trigger)
		sc.resume(path)
	}
}

// scanPath compares one path on disk with its record, and starts a read or notes a change if they differ.
func (sc *scanner) scanPath(path string, trigger changecheck.Trigger) {
	if path == "" || path == "." || folder.IsOurs(path) {
		if folder.IsOurs(path) {
			sc.nextMarker = time.Time{} // check the marker now
		}
		return
	}
	if dir, affects := sc.rules.DependOn(path); affects {
		sc.refreshRules(dir)
	}
	info, err := sc.root.Lstat(path)
	switch {
	case sc.isAbsent(path, err):
		sc.noteLocalLink(path, 0)
		sc.unpacking.NoteGone(path, time.Now())
		sc.foundMissing(path, trigger)
		sc.scanOtherSpelling(path, err, trigger)
	case err != nil:
		sc.reportUnreadable(path, err.Error())
	default:
		sc.found(path, info, trigger)
	}
}

// found continues the scan of a path that exists, and whose stat is info. It first deals with the special cases: an
// ignored path, a replaced file or directory, and the new name of a rename. An ordinary file passes them all, and goes
// on to foundFile in the final switch.
func (sc *scanner) found(path string, info safefs.Info, trigger changecheck.Trigger) {
	if d := sc.movedWithDir(path, info); d != nil {
		d.findings = append(d.findings, sc.findingAt(path, trigger))
		return
	}
	sc.ownWrites.Drop(path)
	sc.readOnly.Found(path, info)
	sc.noteLocalLink(path, info.Kind)
	if info.Kind == safefs.Dir {
		sc.rules.NoteDir(path, info.Inode)
		if sc.rules.NoteMount(path, info.Device) {
			sc.mountChanged(path)
		}
	}
	if sc.rules.NoteFound(path, info, sc.forRules); sc.ignores(path, info.Kind == safefs.Dir) {
		sc.foundIgnored(path, info, trigger)
		return
	}
	if sc.hidesIgnoredDir(path, info) || sc.endIgnored(path, info) {
		return
	}
	rec := sc.catalog.Record(path)
	if info.Kind != safefs.Dir && rec != nil && rec.Disk().Kind == merkle.Dir {
		sc.foundMissingBelow(path, trigger)
		sc.leaveToOthers(path)
	}
	if rec != nil && rec.Inode != info.Inode {
		sc.noteReplaced(path, info)
		sc.scanOtherNames(path)
	}
	sc.followLocks(path, info)
	if !sc.renames.IsEmpty() {
		sc.noteNewName(path, folder.DiskOf(info))
	}
	if sc.mayBeMove(path, info) {
		sc.changedProvisionally(path, info, trigger)
		if info.Kind == safefs.Dir && !sc.isUnrecorded(path) {
			sc.foundGoneIn(path, trigger)
		}
		return
	}
	if sc.at(path).is(provisional) {
		sc.paths.setChange(path, nil)
	}
	switch info.Kind {
	case safefs.Dir:
		if trigger == changecheck.ByEvent && sc.evidence.MostAt(path) != watcher.Attributes && !sc.paths.asStaged(path, info) {
			sc.foundGoneIn(path, changecheck.ByEvent) // it may be newly watched, or replaced, so events may be missing
		}
		if sc.unreadable(path) {
			sc.startScan(path, false) // perhaps it can be listed by now
		}
		sc.foundDirOrSymlink(path, merkle.Attributes{Kind: merkle.Dir, Mode: info.Mode}, info, trigger)
	case safefs.Symlink:
		target, err := sc.root.Readlink(path)
		// It was replaced meanwhile, and the watcher reports that.
		if folder.Absent(err) || errkind.Is(err, syscall.EINVAL) {
			return
		}
		if err != nil {
			sc.reportUnreadable(path, err.Error())
			return
		}
		sc.foundDirOrSymlink(path, merkle.Attributes{Kind: merkle.Symlink, MTime: info.MTime, Target: target}, info, trigger)
	case safefs.File:
		sc.foundFile(path, info, trigger)
	default:
		sc.foundMissing(path, trigger)
		sc.problem(path, "sockets, pipes and devices are not synced", "remove it, or leave it: everything else still syncs")
	}
}
