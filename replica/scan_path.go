package replica

import (
	"syscall"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/internal/sys/errkind"
	"resonate/merkle"
	"resonate/watcher"
)

// observe handles a batch of events from the watcher.
func (r *Replica) observe(b watcher.Batch) {
	r.reports++
	r.scanClosed()                 // before events report that only the mtime has changed
	for _, path := range b.Paths { // rules first: they count for whatever else has changed
		if dir, affects := r.ruleFiles.DependOn(path); affects && (dir == "" || r.folder.DiskAt(dir).Kind == merkle.Dir) {
			r.refreshRules(dir)
		}
	}
	for _, m := range b.Renames {
		r.editors.NoteRename(m.From, m.To, r.catalog.CurrentDisk)
		r.renames.Reported(m.From, m.To, r.catalog.CurrentDisk(m.From).Kind == merkle.File)
	}
	if b.Tree.From != "" {
		r.observeMovedTree(b.Tree)
	}
	var there []statResult
	defer r.evidence.Use(b.Change)()
	lost, survey := r.lostDirs(), r.root.Survey()
	defer survey.Close()
	for _, path := range b.Paths { // missing paths first: they may have been moved
		if path == "." {
			r.foundGoneIn("", false)
		}
		if path == "." || lost.scanAbove(path) {
			continue
		}
		info, err := survey.Lstat(path)
		r.noteUnknownName(path, info, folder.Absent(err))
		if err != nil || folder.IsOurs(path) {
			r.scanPath(path, false)
		} else {
			if r.rules.IsBind(path, info) {
				r.foundBind(path, info.Inode)
			}
			if r.replacesDir(path, info) {
				r.noteReplaced(path, info)
			}
			there = append(there, statResult{path, info})
		}
	}
	r.foundOtherSpellingsGone(b.Paths)
	if !r.catalog.Scanned() || r.evidence.AwaitsScan(r.scans > 0) {
		r.findEarlierMoves(there)
	}
	for _, s := range r.reportedNew(there) {
		if r.folder.Volume.Positional && s.info.Kind == beneath.File && r.replacedByProgram(s.path, b) {
			r.doubtContent(s.path) // it may have the ID, size and date of the old one, and FAT has no ctime
		}
		saved := r.savedOver(s.path, b)
		r.found(s.path, s.info, false)
		if saved {
			r.renames.Explain(r.catalog.CurrentDisk(s.path).Inode)
		}
		r.readIfClosed(s.path)
	}
	for _, dir := range b.Rescan {
		c := b.Change(dir)
		if dir == "." {
			dir = ""
		}
		if c != watcher.Attributes {
			r.evidence.MissingBelow(dir)
		}
		r.startScan(dir, false)
	}
}

// scanMarked scans the paths that later stages have marked.
func (r *Replica) scanMarked() {
	for _, path := range r.paths.sorted(mustScan) {
		byWalk := !r.at(path).asEvent
		r.paths.unmark(path, mustScan)
		r.scanPath(path, byWalk)
		r.resume(path)
	}
}

// scanPath compares one path on disk with its record, and starts a read or notes a change if they differ.
func (r *Replica) scanPath(path string, scan bool) {
	if path == "" || path == "." || folder.IsOurs(path) {
		if folder.IsOurs(path) {
			r.nextMarker = time.Time{} // check the marker now
		}
		return
	}
	if dir, affects := r.ruleFiles.DependOn(path); affects {
		r.refreshRules(dir)
	}
	info, err := r.root.Lstat(path)
	switch {
	case r.isAbsent(path, err):
		r.noteLocalLink(path, 0)
		r.foundMissing(path, scan)
		r.scanOtherSpelling(path, err, scan)
	case err != nil:
		r.reportUnreadable(path, err.Error())
	default:
		r.found(path, info, scan)
	}
}

// found is scanPath for a path that exists and has been statted.
func (r *Replica) found(path string, info beneath.Info, scan bool) {
	if d := r.carrierOf(path, info); d != nil {
		d.findings = append(d.findings, r.findingAt(path, scan))
		return
	}
	r.ownWrites.Drop(path)
	r.marks.Found(path, info)
	r.noteLocalLink(path, info.Kind)
	if info.Kind == beneath.Dir {
		r.rules.NoteDir(path, info.Inode)
		if r.rules.NoteMount(path, info.Device) {
			r.mountChanged(path)
		}
	}
	if r.ignores(path, info.Kind == beneath.Dir) {
		r.foundIgnored(path, info, scan)
		return
	}
	if r.hidesIgnoredDir(path, info) || r.unmarkIgnored(path, info) {
		return
	}
	rec := r.catalog.Record(path)
	if info.Kind != beneath.Dir && rec != nil && rec.Disk().Kind == merkle.Dir {
		r.foundMissingBelow(path, scan)
		r.leaveToOthers(path)
	}
	if rec != nil && rec.Inode != info.Inode {
		r.noteReplaced(path, info)
		r.scanOtherNames(path)
	}
	r.followLocks(path, info)
	if !r.renames.IsEmpty() {
		r.noteNewName(path, folder.DiskOf(info))
	}
	if r.mayBeMove(path, info) {
		r.changedProvisionally(path, info, scan)
		if info.Kind == beneath.Dir && !r.isUnrecorded(path) {
			r.foundGoneIn(path, scan)
		}
		return
	}
	if r.at(path).is(provisional) {
		r.paths.setChange(path, nil)
	}
	switch info.Kind {
	case beneath.Dir:
		if !scan && r.evidence.MostAt(path) != watcher.Attributes && !r.asStaged(path, info) {
			r.foundGoneIn(path, false) // it was not watched until now, or is another directory than before
		}
		if r.unreadable(path) {
			r.startScan(path, false) // perhaps it can be listed by now
		}
		r.foundSimple(path, merkle.Attributes{Kind: merkle.Dir, Mode: info.Mode}, info, scan)
	case beneath.Symlink:
		target, err := r.root.Readlink(path)
		// It was replaced meanwhile, and the watcher reports that.
		if folder.Absent(err) || errkind.Is(err, syscall.EINVAL) {
			return
		}
		if err != nil {
			r.reportUnreadable(path, err.Error())
			return
		}
		r.foundSimple(path, merkle.Attributes{Kind: merkle.Symlink, MTime: info.MTime, Target: target}, info, scan)
	case beneath.File:
		r.foundFile(path, info, scan)
	default:
		r.foundMissing(path, scan)
		r.problem(path, "sockets, pipes and devices are not synced", "remove it, or leave it: everything else still syncs")
	}
}
