package replica

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/metadata"
	"resonate/internal/engine/disk/renames"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/folder/samefile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/watcher"
)

// To the scan (scan_path.go), a rename looks like a missing path and a new one. This file tells the matcher of package
// renames which inodes have left their recorded paths, and where they have turned up. The matcher pairs the names, and
// publish_match.go decides how each pair is published.
//
// Until then the new name has a provisional change. That is a placeholder which is never published, and which keeps the
// file from being read. After the decision the path is scanned again. If the move was published, the file then matches
// its moved record.

// A finding is a postponed scan of a path. It remembers whether an event or a walk has named the path, and what the
// events then showed about the kind of change.
type finding struct {
	path    string
	trigger changecheck.Trigger
	// most is the largest change that the events allowed for, such as a rename or a write. It is 0 if that is not
	// known.
	most watcher.Change
}

func (sc *scanner) findingAt(path string, trigger changecheck.Trigger) finding {
	f := finding{path: path, trigger: trigger}
	if sc.evidence.InUse() {
		f.most = sc.evidence.MostAt(path)
	}
	return f
}

// scanFinding runs the postponed scan f, with what the events showed when it was postponed.
func (sc *scanner) scanFinding(f finding) {
	if f.most != 0 {
		defer sc.evidence.Use(func(string) watcher.Change { return f.most })()
	}
	sc.scanPath(f.path, f.trigger)
}

// noteMissing registers the inode of a recorded path that is gone as a possible source of a rename. If the file may
// have been written to before it left, it must be read under its new name.
func (sc *scanner) noteMissing(path string) {
	rec := sc.catalog.Record(path)
	sc.renames.Left(path, rec.Disk(), false)
	sc.metadata.Left(path, time.Now())
	if sc.paths.count(unstorableName) > 0 {
		sc.unstorable.Reserve(path, time.Now().Add(metadata.SaveTime))
	}
	// The first scan goes by ctimes, which the move of a directory leaves as they are.
	if sc.catalog.Scanned() && sc.evidence.MostAt(path) >= watcher.Content && rec.Kind == merkle.File {
		rec.MarkForReread(catalog.Written)
	}
}

// noteReplaced checks whether path has another inode than its record. If so, it registers the old inode as a possible
// source of a rename.
func (sc *scanner) noteReplaced(path string, info safefs.Info) {
	switch recorded := sc.catalog.LastDisk(path); {
	case recorded.Inode == info.Inode:
	case recorded.Kind == merkle.File, recorded.Kind == merkle.Symlink:
		sc.renames.Left(path, recorded, true)
		sc.metadata.Left(path, time.Now())
	case sc.replacesDir(path, info):
		sc.renames.Left(path, recorded, true)
	}
}

// replacesDir reports whether path is recorded as a directory with contents but now has another inode, and the old
// directory could still be published as a move.
func (sc *scanner) replacesDir(path string, info safefs.Info) bool {
	recorded := sc.catalog.CurrentDisk(path)
	replaced := folder.KindOf(info.Kind) != 0 && recorded.Kind == merkle.Dir && recorded.Inode != info.Inode
	return replaced && sc.folder.Volume.StableIDs() && sc.tree.HasLive(path) && sc.allows(moveFromUsedName, path)
}

// noteLaterDir adds path to laterDirs if a user has put another directory in the place of the recorded one, so that
// publishLaterDirs publishes its creation. A new inode alone does not prove that, because a restored backup has new
// inodes too. An event must have reported the path, or the recorded directory must have turned up elsewhere.
func (sc *scanner) noteLaterDir(path string, info safefs.Info, trigger changecheck.Trigger) {
	recorded := sc.catalog.CurrentDisk(path)
	if info.Kind != safefs.Dir || recorded.Kind != merkle.Dir || recorded.Inode == 0 || !sc.folder.Volume.StableIDs() || sc.o.Mode == Receive {
		return
	}
	var later bool
	if trigger == changecheck.ByEvent {
		later = sc.folder.Same(recorded, path, folder.DiskOf(info)) == samefile.No
	} else if recorded.Inode != info.Inode {
		later = slices.ContainsFunc(sc.renames.Pairs(), func(p *renames.Pair) bool { return p.From == path })
	}
	if later && !slices.Contains(sc.laterDirs, path) {
		sc.laterDirs = append(sc.laterDirs, path)
	}
}

// savedOver reports whether a program has just given the known name path to a new file, as editors do when they save.
// The recorded file had left by then, so no later event can show it under another name, and the save need not wait for
// more events. With a coarse clock it returns false, because the event could be that of this node's own swap.
func (sc *scanner) savedOver(path string, b watcher.Batch) bool {
	return sc.replacedByProgram(path, b) && !sc.tick.IsCoarse()
}

// replacedByProgram reports whether the last event of a recorded path in b has created the name, and this node has not
// put the file there itself.
func (sc *scanner) replacedByProgram(path string, b watcher.Batch) bool {
	return b.Created(path) && sc.catalog.Record(path) != nil && !sc.ownWrites.Remembers(path)
}

// hasLeft reports whether an inode that was found at some path has left its recorded path. If it is recorded below a
// missing directory, it has moved separately from that directory, so hasLeft expands the directory first.
func (sc *scanner) hasLeft(inode uint64) bool {
	if !sc.renames.HasLeft(inode) {
		sc.expandDirOfInode(inode)
	}
	return sc.renames.HasLeft(inode)
}

// noteNewName tells package renames that the file described by now has turned up at path, if its inode has left another
// path. Otherwise it makes that package forget any earlier file at path.
func (sc *scanner) noteNewName(path string, now index.Disk) {
	if !sc.hasLeft(now.Inode) {
		sc.renames.Gone(path)
		return
	}
	born, _ := sc.root.BirthTime(path) // 0 if the disk cannot tell
	sc.renames.Found(path, samefile.Observation{Disk: now, Born: born})
}

// noteEarlierNames reports to package renames the unpublished paths that have turned out to be new names of renamed
// files. They were found before their old names were found missing.
func (sc *scanner) noteEarlierNames() {
	note := func(path string, now index.Disk) {
		if !sc.renames.Knows(path, now) {
			sc.noteNewName(path, now)
		}
	}
	for path, p := range sc.paths.with(changedHere) {
		if c := p.change; c.attrs != nil && !p.is(beingRead) && sc.hasLeft(c.disk.Inode) {
			note(path, c.disk)
		}
	}
	for path, h := range sc.paths.hashings() {
		if h.info.Kind != 0 && sc.hasLeft(h.info.Inode) {
			note(path, folder.DiskOf(h.info))
		}
		files := h.unread() // thousands in all while a tree is unpacked, so they are not copied
		for i := range files {
			if sc.hasLeft(files[i].info.Inode) {
				note(files[i].path, folder.DiskOf(files[i].info))
			}
		}
	}
}

// mayBeMove reports whether a rename may explain the whole difference between path and its record, so that the file
// need not be read until the rename is decided.
func (sc *scanner) mayBeMove(path string, info safefs.Info) bool {
	if sc.replacesDir(path, info) {
		return sc.renames.IsSought(sc.catalog.CurrentDisk(path).Inode)
	}
	p, at := sc.renames.PairTo(path), sc.at(path)
	if !p.MayMove() || p.Edited || !sc.isUnrecorded(path) || !sc.tree.Get(p.From).Live() || at.is(beingRead|onHold) {
		return false
	}
	if at.is(provisional) {
		return info.Kind == safefs.Dir || at.change.ctime == info.CTime
	}
	return !at.is(changedHere)
}

// changedProvisionally gives path a provisional change: a placeholder that is never published, and keeps the file from
// being read until its rename is decided. The caller has checked mayBeMove.
func (sc *scanner) changedProvisionally(path string, info safefs.Info, trigger changecheck.Trigger) {
	f, attrs := sc.findingAt(path, trigger), merkle.Attributes{Kind: folder.KindOf(info.Kind), Mode: info.Mode}
	if at := sc.at(path); at.is(provisional) {
		f.trigger, f.most = trigger.Join(at.change.trigger), max(f.most, at.change.provisional.most)
	}
	switch p := sc.renames.PairTo(path); {
	case info.Kind == safefs.Dir && p != nil:
		sc.goneDirs.setNewName(p.From, path)
	case info.Kind == safefs.Dir:
	case sc.isUnrecorded(path):
		attrs = sc.tree.Get(p.From).Attributes
	default:
		attrs.Size, attrs.MTime = info.Size, info.MTime
	}
	sc.paths.setChange(path, &change{path: path, attrs: &attrs, disk: folder.DiskOf(info), ctime: info.CTime, trigger: f.trigger, provisional: &f})
}

// A replacedDir is a path whose recorded directory was deleted, not renamed, and where another directory is now.
type replacedDir struct {
	path  string
	found time.Time
}

// inReplacedDir reports whether path is in a directory that was replaced within the last maxSetWait. All changes there
// are published as one batch.
func (sc *scanner) inReplacedDir(path string) bool {
	return slices.ContainsFunc(sc.replacedDirs, func(d replacedDir) bool {
		return time.Since(d.found) <= maxSetWait && folder.Below(d.path)(path)
	})
}

// scanProvisional drops the placeholder changes of paths that were taken for the targets of moves and no longer can be,
// and scans those paths again. It reports whether there were any.
func (sc *scanner) scanProvisional() (scanned bool) {
	for _, path := range sc.paths.sorted(provisional) {
		if !sc.at(path).is(provisional) {
			continue
		}
		if recorded := sc.catalog.CurrentDisk(path); recorded.Kind == merkle.Dir && recorded.Inode != sc.at(path).change.disk.Inode {
			if sc.renames.Leaving(path) != nil || sc.awaitsEvents(path) || !sc.catalog.Scanned() {
				continue
			}
			sc.renames.GiveUp(recorded.Inode)
			if sc.at(path).change.trigger == changecheck.ByEvent {
				sc.replacedDirs = append(sc.replacedDirs, replacedDir{path, time.Now()})
			}
		} else if sc.renames.PairTo(path).MayMove() {
			continue
		}
		sc.dropAndRescan(sc.at(path).change)
		scanned = true
	}
	return scanned
}

// dropAndRescan drops a change, and scans its path.
func (sc *scanner) dropAndRescan(c *change) {
	sc.paths.setChange(c.path, nil)
	sc.scanFinding(*cmp.Or(c.provisional, &finding{path: c.path, trigger: c.trigger}))
	sc.resume(c.path)
}

// awaitsEvents reports whether the recorded inode of path has left, and a later event may still show its new name.
func (sc *scanner) awaitsEvents(path string) bool {
	return !sc.renames.IsEmpty() && sc.renames.Unexplained(sc.catalog.CurrentDisk(path).Inode)
}

// scanAfterMoves updates the changes at and below both names of the renames that were just decided. After a move that
// was published as one operation, their paths are scanned again, because the records have moved. After any other, the
// changes remain, and are published as deletions and new files.
func (sc *scanner) scanAfterMoves(ended []*renames.Pair) {
	published, split := make(map[string]*renames.Pair), make(map[string]*renames.Pair)
	for _, m := range ended {
		if m.Route == renames.Published {
			published[m.From], published[m.To] = m, m
		} else {
			split[m.From], split[m.To] = m, m
		}
	}
	sc.forgetPublishedOrigins()
	var again []*change
	for path, c := range sc.paths.changes() {
		if m := renames.Innermost(published, path); m != nil && (c.attrs != nil || sc.isUnrecorded(path)) {
			again = append(again, c)
		} else if renames.Innermost(split, path) != nil {
			c.old = true               // a new file may have left with its directory
			c.inSetSince = time.Time{} // the parts begin to wait for each other
		}
	}
	slices.SortFunc(again, func(a, b *change) int { return strings.Compare(a.path, b.path) })
	for _, c := range again {
		sc.dropAndRescan(c)
	}
}

// forgetPublishedOrigins makes package renames forget the old names that have no pending change, so that no new name is
// paired with them any more.
func (sc *scanner) forgetPublishedOrigins() {
	pending := func(path string) bool { return sc.at(path).is(changedHere | beingRead | mustScan) }
	sc.renames.KeepReported(pending)
	sc.renames.Keep(func(path string, inode uint64) bool {
		return pending(path) && sc.catalog.CurrentDisk(path).Inode == inode
	})
}
