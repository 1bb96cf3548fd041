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

// This file reports to the matcher which inodes have left their paths, and where they are now. publish_match.go acts on
// its pairs. Until then, a name that a move may explain gets a provisional change, and its file is not read.

// A finding is a path that is scanned later, with what was known of it when it was found.
type finding struct {
	path    string
	trigger changecheck.Trigger
	most    watcher.Change // that events have shown; 0: neither an event nor a listing has led to it
}

func (sc *scanner) findingAt(path string, trigger changecheck.Trigger) finding {
	f := finding{path: path, trigger: trigger}
	if sc.evidence.InUse() {
		f.most = sc.evidence.MostAt(path)
	}
	return f
}

// scanFinding scans the path of a finding.
func (sc *scanner) scanFinding(f finding) {
	if f.most != 0 {
		defer sc.evidence.Use(func(string) watcher.Change { return f.most })()
	}
	sc.scanPath(f.path, f.trigger)
}

// noteMissing notes that a recorded path is gone. Its inode may turn up elsewhere.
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

// noteReplaced notes that what is recorded at a path has made way for info, if it has. It may turn up elsewhere.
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

// replacesDir reports whether info is in the place of a recorded directory whose move could still be published.
func (sc *scanner) replacesDir(path string, info safefs.Info) bool {
	recorded := sc.catalog.CurrentDisk(path)
	replaced := folder.KindOf(info.Kind) != 0 && recorded.Kind == merkle.Dir && recorded.Inode != info.Inode
	return replaced && sc.folder.Volume.StableIDs() && sc.tree.HasLive(path) && sc.allows(moveFromUsedName, path)
}

// noteLaterDir notes that a directory has taken the name of the recorded one, if events show that, or if the recorded
// one was found elsewhere. Other new inodes may come from a restored backup.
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

// savedOver reports whether the last event of a known path is that a program gave its name to a file, as editors do.
// The recorded file had left by then, so no later event can show where it went. This spares a save the wait for more
// events. The event must not be that of this node's own swap, of which a coarse clock keeps no note.
func (sc *scanner) savedOver(path string, b watcher.Batch) bool {
	return sc.replacedByProgram(path, b) && !sc.tick.IsCoarse()
}

// replacedByProgram reports whether the last event of a known path gave its name to a file that this node does not
// remember putting there.
func (sc *scanner) replacedByProgram(path string, b watcher.Batch) bool {
	return b.Created(path) && sc.catalog.Record(path) != nil && !sc.ownWrites.Remembers(path)
}

// hasLeft reports whether an inode has left its recorded path. If it was in a missing directory, it has not simply gone
// with that, which is therefore expanded.
func (sc *scanner) hasLeft(inode uint64) bool {
	if !sc.renames.HasLeft(inode) {
		sc.expandDirOfInode(inode)
	}
	return sc.renames.HasLeft(inode)
}

// noteNewName reports what is at a path to the matcher, if its inode has left another one.
func (sc *scanner) noteNewName(path string, now index.Disk) {
	if !sc.hasLeft(now.Inode) {
		sc.renames.Gone(path)
		return
	}
	born, _ := sc.root.BirthTime(path) // 0 if the disk cannot tell
	sc.renames.Found(path, samefile.Observation{Disk: now, Born: born})
}

// noteEarlierNames is noteNewName for the unpublished paths that were found before their inodes were missed.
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

// mayBeMove reports whether a move may explain all that has changed at a path.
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

// changedProvisionally gives such a path a provisional change.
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

// A replacedDir is a path at which another directory has taken the place of one that is gone, and not just renamed.
type replacedDir struct {
	path  string
	found time.Time
}

// inReplacedDir reports whether a path is in such a directory. All changes there are published as one batch.
func (sc *scanner) inReplacedDir(path string) bool {
	return slices.ContainsFunc(sc.replacedDirs, func(d replacedDir) bool {
		return time.Since(d.found) <= maxSetWait && folder.Below(d.path)(path)
	})
}

// scanProvisional scans the paths again whose provisional changes wait for no move. It reports whether there were any.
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

// awaitsEvents reports whether events may yet show the file that has left a path under another name.
func (sc *scanner) awaitsEvents(path string) bool {
	return !sc.renames.IsEmpty() && sc.renames.Unexplained(sc.catalog.CurrentDisk(path).Inode)
}

// scanAfterMoves examines again what was found at the names of moves that have ended, as one operation or not.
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

// forgetPublishedOrigins makes the matcher forget the old names that have no pending change.
func (sc *scanner) forgetPublishedOrigins() {
	pending := func(path string) bool { return sc.at(path).is(changedHere | beingRead | mustScan) }
	sc.renames.KeepReported(pending)
	sc.renames.Keep(func(path string, inode uint64) bool {
		return pending(path) && sc.catalog.CurrentDisk(path).Inode == inode
	})
}
