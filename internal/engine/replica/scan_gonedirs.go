package replica

import (
	"maps"
	"slices"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/renames"
	"resonate/internal/folder/ignore"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/pkg/appfiles/gitrepo"
	"resonate/pkg/fs/safefs"
	"resonate/watcher"
)

// The rename of a directory with many files should cost as little as that of one file. So a missing directory gets only
// one change, for as long as it may have been moved (scan_moves.go). The records below it stay, and the paths that are
// found below its new name are set aside.
//
// Once the move is published or ruled out, the directory is expanded. Each path that is still recorded below its old
// name gets its own deletion, and the paths that were set aside are scanned. After a published move nothing is recorded
// there, and those paths match their moved records, so the files never become changes.

// A goneDir is a missing directory that is tracked as one change, because it may have been renamed. It is "expanded"
// into a deletion for each path below it once its move is published or ruled out.
type goneDir struct {
	finding
	newName    string // where the directory was found again; "": nowhere yet
	unreported string // its new name, if the watcher asks for a scan of that instead of reporting its contents

	// The paths and listings below the new name, whose comparison with the records is postponed.
	findings []finding
	listings []listing
}

// goneDirs is the set of missing directories that are each still tracked as one change. The zero value is empty.
type goneDirs struct {
	byPath    map[string]*goneDir
	byNewName map[string]*goneDir
	holders   map[uint64]*goneDir // by the inode of each path that is recorded below them
	unindexed []*goneDir          // not added to holders yet: most moves never need that index
}

func (g *goneDirs) add(d *goneDir) {
	if g.byPath == nil {
		g.byPath, g.byNewName, g.holders = make(map[string]*goneDir), make(map[string]*goneDir), make(map[uint64]*goneDir)
	}
	g.byPath[d.path], g.unindexed = d, append(g.unindexed, d)
}

func (g *goneDirs) remove(d *goneDir) {
	delete(g.byPath, d.path)
	delete(g.byNewName, d.newName)
	if len(g.byPath) == 0 {
		*g = goneDirs{}
	}
}

func (g *goneDirs) setNewName(path, newName string) {
	if d := g.byPath[path]; d != nil {
		delete(g.byNewName, d.newName)
		d.newName, g.byNewName[newName] = newName, d
	}
}

// covers reports whether path is at or below the old or the new name of a directory in g.
func (g *goneDirs) covers(path string) bool {
	return renames.Innermost(g.byPath, path) != nil || renames.Innermost(g.byNewName, path) != nil
}

// movedAbove returns the missing directory whose new name is above path, or nil.
func (g *goneDirs) movedAbove(path string) *goneDir {
	return renames.Innermost(g.byNewName, dirOf(path))
}

// mayStayUnexpanded reports whether the missing directory dir can be treated as one change. It cannot if holds, locks,
// ignore rules or a git repository need a change for each path in it.
func (sc *scanner) mayStayUnexpanded(dir string) bool {
	u, _ := appfiles.InRepository(dir + "/")
	switch {
	case sc.paths.count(onHold)+sc.paths.count(onHoldBefore) > 0, u.Kind == appfiles.Git: // one held file may cause others to be held
		return false
	case sc.own.Overlaps(dir), sc.publishLocks.LastState() == reconcile.LocksCutOff:
		return false
	}
	return !sc.catalog.IgnoresKnown(dir) && sc.allows(missWhole, dir)
}

// dirMissing creates one deletion for the whole missing directory dir, which may have been renamed. The paths below it
// keep their records, and get no changes yet.
func (sc *scanner) dirMissing(dir string, trigger changecheck.Trigger) *goneDir {
	d := sc.goneDirs.byPath[dir]
	if d == nil {
		d = &goneDir{path: dir, trigger: trigger}
		sc.goneDirs.add(d)
	}
	d.trigger = d.trigger.Join(trigger)
	sc.missing(dir, trigger)
	return d
}

// observeMovedTree handles the rename of a large directory, for which the watcher reports only the two names and not
// the contents. If the old name is not a recorded directory that is now missing, it starts a walk of the new name.
func (sc *scanner) observeMovedTree(m watcher.Rename) {
	sc.evidence.MissingBelow(m.To)
	if _, err := sc.root.Lstat(m.From); sc.isAbsent(m.From, err) && sc.catalog.CurrentDisk(m.From).Kind == merkle.Dir {
		sc.dirMissing(m.From, changecheck.ByEvent).unreported = m.To
	} else {
		sc.startScan(m.To, false)
	}
}

// movedWithDir returns the missing directory that has taken the file at path along in its move, or nil. The file's
// inode must be recorded at the same place below the directory's old name.
func (sc *scanner) movedWithDir(path string, info safefs.Info) *goneDir {
	d := sc.goneDirs.movedAbove(path)
	if d == nil || sc.catalog.CurrentDisk(d.path+path[len(d.newName):]).Inode != info.Inode {
		return nil
	}
	return d
}

// postponeListing sets aside a listing from below the new name of the missing directory d, until its move is decided.
// It still examines the entries whose inodes have left other paths, because they are the new names of other renames.
func (sc *scanner) postponeListing(d *goneDir, l listing, examine func(statResult)) {
	l.unwatched = true
	d.listings = append(d.listings, l)
	for _, e := range l.entries {
		if path := merkle.Join(l.dir, e.Name); e.Err == nil && sc.movedWithDir(path, e.Info) == nil && sc.hasLeft(e.Info.Inode) {
			examine(statResult{path, e.Info})
		}
	}
}

// expandDirOfInode finds the missing directory below which inode is recorded, if there is one, and gives each path
// below it a deletion of its own.
func (sc *scanner) expandDirOfInode(inode uint64) {
	g := &sc.goneDirs
	for _, d := range g.unindexed {
		for path := range sc.tree.PathsBelow(d.path) {
			if recorded := sc.catalog.CurrentDisk(path); recorded.Kind != 0 {
				g.holders[recorded.Inode] = d
			}
		}
	}
	g.unindexed = nil
	sc.expand(g.holders[inode])
}

// expandDecided calls expand, which creates the deletions of single paths, for the missing directories that can no
// longer be published as moves. It reports whether there were any.
func (sc *scanner) expandDecided() bool {
	return sc.expandAll(func(d *goneDir) bool {
		if !sc.paths.foundGone(d.path) || !sc.mayStayUnexpanded(d.path) {
			return true
		}
		if d.newName == "" {
			return !sc.awaitsScan(sc.at(d.path).change)
		}
		p := sc.renames.PairTo(d.newName)
		return !p.MayMove() || p.From != d.path
	})
}

// expandAll calls expand, which creates the deletions of single paths, for each missing directory that chosen selects.
// It reports whether there were any.
func (sc *scanner) expandAll(chosen func(*goneDir) bool) (expanded bool) {
	for _, path := range slices.Sorted(maps.Keys(sc.goneDirs.byPath)) {
		if d := sc.goneDirs.byPath[path]; d != nil && chosen(d) {
			sc.expand(d)
			expanded = true
		}
	}
	return expanded
}

// expand creates a deletion for each path that is still recorded below d, and scans the paths that were set aside below
// its new name. It does nothing if d is nil or was expanded already.
func (sc *scanner) expand(d *goneDir) {
	if d == nil || sc.goneDirs.byPath[d.path] != d {
		return
	}
	sc.goneDirs.remove(d)
	defer sc.evidence.UseScan(true)()
	moved := !sc.tree.HasLive(d.path) && !sc.paths.foundGone(d.path)
	if !moved && d.unreported != "" { // the deletions wait for this scan, as after lost events
		sc.scanUnreported(d.unreported)
	}
	switch _, err := sc.root.Lstat(d.path); {
	case !sc.isAbsent(d.path, err):
		sc.markForScan(d.path)
	case moved:
		for dir := range sc.tree.Parents(d.path) {
			has := func(name string) bool { return sc.tree.Kind(merkle.Join(dir, name)) != 0 }
			if has(ignore.Name) || has(ignore.GitName) || has(gitrepo.DirName) || sc.rules.ChoseGit(dir) {
				sc.refreshRules(dir)
			}
		}
		sc.forgetRules(d.path)
	case d.unreported != "": // no event has reported the paths below it
		sc.missingRecursively(d.path, changecheck.ByScan)
	default:
		sc.missingRecursively(d.path, d.trigger)
	}
	var differing []statResult
	for _, l := range d.listings { // missing paths come first, because they may have been renamed
		sc.compare(l, func(s statResult) { differing = append(differing, s) })
	}
	for _, s := range differing {
		sc.scanPath(s.path, changecheck.ByScan)
	}
	for _, f := range d.findings {
		sc.scanFinding(f)
	}
}
