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

// A missing directory is one change for as long as it may have been moved. What is found in it under its new name is
// compared with the records only after that decision. So the files of a moved directory never become changes. In every
// other case the directory is expanded: each path below it gets its own deletion.

// A goneDir is a missing directory that is not expanded.
type goneDir struct {
	finding
	newName    string // "": it was not found
	unreported string // its new name, if the watcher asks for a scan of that instead of reporting its contents

	// What was found, or found missing, below its new name.
	findings []finding
	listings []listing
}

// contentsTrigger returns what has found the paths below d missing.
func (d *goneDir) contentsTrigger() changecheck.Trigger {
	if d.unreported != "" {
		return changecheck.ByScan
	}
	return d.trigger
}

// goneDirs has these directories. The zero value is empty.
type goneDirs struct {
	byPath    map[string]*goneDir
	byNewName map[string]*goneDir
	holders   map[uint64]*goneDir // by the inodes that are recorded below them
	unindexed []*goneDir          // not in holders, which most moves never need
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

// covers reports whether a path is at or below either name of such a directory.
func (g *goneDirs) covers(path string) bool {
	return renames.Innermost(g.byPath, path) != nil || renames.Innermost(g.byNewName, path) != nil
}

// movedAbove returns the directory whose new name is above a path, or nil.
func (g *goneDirs) movedAbove(path string) *goneDir { return renames.Innermost(g.byNewName, dirOf(path)) }

// mayStayUnexpanded reports whether nothing needs to know of each path in a missing directory.
func (sc *scanner) mayStayUnexpanded(dir string) bool {
	u, _ := appfiles.InRepository(dir + "/")
	switch {
	case sc.paths.count(onHold)+sc.paths.count(onHoldBefore) > 0, u.Kind == appfiles.Git: // a hold spreads from file to file
		return false
	case sc.own.Overlaps(dir), sc.publishLocks.LastState() == reconcile.LocksCutOff:
		return false
	}
	return !sc.catalog.IgnoresKnown(dir) && sc.allows(missWhole, dir)
}

// dirMissing notes that a directory is gone, and leaves its contents as they are recorded.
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

// observeMovedTree handles the old name of a large directory, whose contents the watcher does not report.
func (sc *scanner) observeMovedTree(m watcher.Rename) {
	sc.evidence.MissingBelow(m.To)
	if _, err := sc.root.Lstat(m.From); sc.isAbsent(m.From, err) && sc.catalog.CurrentDisk(m.From).Kind == merkle.Dir {
		sc.dirMissing(m.From, changecheck.ByEvent).unreported = m.To
	} else {
		sc.startScan(m.To, false)
	}
}

// movedWithDir returns the missing directory that has taken along what was found at a path, or nil.
func (sc *scanner) movedWithDir(path string, info safefs.Info) *goneDir {
	d := sc.goneDirs.movedAbove(path)
	if d == nil || sc.catalog.CurrentDisk(d.path+path[len(d.newName):]).Inode != info.Inode {
		return nil
	}
	return d
}

// postponeListing keeps a listing from the new name of d for later. It examines the entries that d has not taken along:
// they may be the new names of other missing paths.
func (sc *scanner) postponeListing(d *goneDir, l listing, examine func(statResult)) {
	l.unwatched = true
	d.listings = append(d.listings, l)
	for _, e := range l.entries {
		if path := merkle.Join(l.dir, e.Name); e.Err == nil && sc.movedWithDir(path, e.Info) == nil && sc.hasLeft(e.Info.Inode) {
			examine(statResult{path, e.Info})
		}
	}
}

// expandDirOfInode expands the missing directory below which an inode is recorded, if there is one.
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

// expandDecided expands the missing directories that wait for no move. It reports whether there were any.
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

// expandAll expands the chosen missing directories, and reports whether there were any.
func (sc *scanner) expandAll(chosen func(*goneDir) bool) (expanded bool) {
	for _, path := range slices.Sorted(maps.Keys(sc.goneDirs.byPath)) {
		if d := sc.goneDirs.byPath[path]; d != nil && chosen(d) {
			sc.expand(d)
			expanded = true
		}
	}
	return expanded
}

// expand finds all that is still recorded below d missing, and examines what was found below its new name. After a move
// nothing is recorded there. d may be nil, or expanded already.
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
	default:
		sc.missingRecursively(d.path, d.contentsTrigger())
	}
	var differing []statResult
	for _, l := range d.listings { // what is missing comes first
		sc.compare(l, func(s statResult) { differing = append(differing, s) })
	}
	for _, s := range differing {
		sc.scanPath(s.path, changecheck.ByScan)
	}
	for _, f := range d.findings {
		sc.scanFinding(f)
	}
}
