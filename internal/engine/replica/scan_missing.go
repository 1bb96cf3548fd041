package replica

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/renames"
	"resonate/internal/engine/safety/hold"
	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/watcher"
)

// This file handles the paths that a scan (scan_path.go) finds missing. A path's own event may show that, or an event
// of a directory above it, or a walk. Each missing path gets a deletion, unless it is ignored (scan_ignored.go) or its
// directory may have been moved as a whole (scan_gonedirs.go).

// foundMissing handles a path that is gone, with everything below it.
func (sc *scanner) foundMissing(path string, trigger changecheck.Trigger) {
	if !sc.evidence.InUse() {
		trigger = sc.indirectTrigger(path, trigger)
	}
	if d := sc.goneDirs.movedAbove(path); d != nil { // its record may still be under the old name
		d.findings = append(d.findings, sc.findingAt(path, trigger))
	}
	isNews := sc.catalog.CurrentDisk(path).Kind == merkle.Dir && sc.tree.HasLive(path) && !sc.paths.foundGone(path)
	ctimesSuffice := sc.ctimesShowWrites() || !sc.catalog.Scanned() // the first scan has only ctimes to go by
	if sc.goneDirs.byPath[path] != nil || isNews && ctimesSuffice && sc.mayStayUnexpanded(path) {
		sc.dirMissing(path, trigger)
	} else {
		sc.missingRecursively(path, trigger)
	}
}

// missingRecursively creates a deletion for path, and one for each known path below it.
func (sc *scanner) missingRecursively(path string, trigger changecheck.Trigger) {
	sc.foundMissingBelow(path, trigger)
	sc.missing(path, trigger)
	sc.forgetRules(path)
}

// forgetRules forgets the rules and the mounts at and below a path that is gone.
func (sc *scanner) forgetRules(path string) {
	sc.rules.Forget(path)
	if sc.rules.NoteGone(path) { // its files are recorded as ignored by now, so the next scan fetches them
		sc.mountChanged(path)
	}
}

// foundMissingBelow creates a deletion for each known path below path.
func (sc *scanner) foundMissingBelow(path string, trigger changecheck.Trigger) {
	missing := sc.missing
	if sc.ctimesShowWrites() {
		missing = sc.missingWithTree
	}
	for below := range sc.tree.PathsBelow(path) { // tree.All would decode every move note in every scan
		if longGone := sc.tree.Kind(below) == merkle.Tombstone && !sc.catalog.HasLooseRecord(below) && sc.at(below).facts == 0; longGone {
			continue
		}
		// A deletion that an event has reported already is left as it is.
		if c := sc.at(below).change; c == nil || c.attrs != nil || c.trigger == changecheck.ByScan {
			missing(below, trigger)
		}
	}
}

// missingWithTree calls missing for a path whose directory is gone. If the directory was moved, the file need not be
// read under its new name: a move leaves the ctimes of the files in it unchanged, so the ctime still shows any write
// whose event was lost.
func (sc *scanner) missingWithTree(path string, trigger changecheck.Trigger) {
	if !sc.tick.ReadInTick(sc.catalog.LastDisk(path)) {
		defer sc.evidence.Use(func(string) watcher.Change { return watcher.Names })()
	}
	sc.missing(path, trigger)
	if sc.paths.foundGone(path) {
		sc.at(path).change.withTree = true
	}
}

// missing creates the deletion of one path, unless the path is ignored, has no record, or has come back.
func (sc *scanner) missing(path string, trigger changecheck.Trigger) {
	if dir := dirOf(path); sc.catalog.HasRules(path) && sc.refreshRules(dir) {
		return
	}
	sc.renames.Gone(path)
	sc.endRest(path)
	sc.problem(path, "", "")
	if sc.ownWrites.Drop(path) {
		if info, err := sc.root.Lstat(path); err == nil && info.Kind != safefs.Dir {
			sc.found(path, info, trigger) // it came back while its events were still suppressed
			return
		}
	}
	if sc.missingIgnored(path) {
		return
	}
	sc.noteMissing(path)
	sc.scanOtherNames(path)
	sc.changed(&change{path: path, trigger: trigger, awaitedScans: sc.scansToAwait()})
}

// foundGoneIn lists dir, and handles the recorded paths in it that are gone. It does not look for new paths, which have
// their own events.
func (sc *scanner) foundGoneIn(dir string, trigger changecheck.Trigger) {
	if !hasEntriesIn(sc.tree, dir) {
		return
	}
	entries, _ := sc.root.ReadDir(cmp.Or(dir, ".")) // a stat of each name would cost three system calls
	for _, path := range sc.unlisted(dir, entries) {
		if _, err := sc.root.Lstat(path); errors.Is(err, fs.ErrNotExist) {
			sc.foundMissing(path, sc.indirectTrigger(path, trigger))
		}
	}
}

// hasEntriesIn reports whether a tree has anything below a directory.
func hasEntriesIn(t *merkle.Tree, dir string) bool {
	for range t.Names(dir) {
		return true
	}
	return false
}

// unlisted returns the recorded paths in a directory that are not among its entries.
func (sc *scanner) unlisted(dir string, entries []safefs.Entry) (paths []string) {
	there := make(map[string]bool, len(entries))
	for _, e := range entries {
		there[e.Name] = true
	}
	for name := range sc.tree.Children(dir) {
		if path := merkle.Join(dir, name); !there[name] && sc.catalog.CurrentDisk(path).Kind != 0 {
			paths = append(paths, path)
		}
	}
	return paths
}

// lostDirs remembers which directories are gone, so that a removed tree costs one stat, not one for each file.
type lostDirs struct {
	sc   *scanner
	top  map[string]string // for each directory, the topmost missing one at or above it; "": it exists
	seen map[string]bool   // the missing directories that were scanned
}

func (sc *scanner) lostDirs() lostDirs {
	return lostDirs{sc, make(map[string]string), make(map[string]bool)}
}

// above returns the topmost missing directory above path. It returns "" if all of them exist, or if that cannot be
// known because the disk ignores case.
func (l lostDirs) above(path string) string {
	dir := dirOf(path)
	if dir == "" || l.sc.unstorable.Folds() {
		return ""
	}
	top, known := l.top[dir]
	if !known {
		if top = l.above(dir); top == "" {
			if _, err := l.sc.root.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
				top = dir
			}
		}
		l.top[dir] = top
	}
	return top
}

// scanAbove scans the topmost missing directory above path, if there is one. It reports whether path has a deletion
// afterwards, and so needs no scan of its own.
func (l lostDirs) scanAbove(path string) bool {
	top := l.above(path)
	if top == "" || folder.IsOurs(path) {
		return false
	}
	// One scan is enough. If it finds no change, because this node removed the directory or holds its deletion, a
	// second scan would find none either.
	if !l.seen[top] && !l.sc.paths.foundGone(top) {
		l.sc.scanPath(top, changecheck.ByEvent)
	}
	l.sc.expand(l.sc.goneDirs.byPath[top]) // an event below it shows that it has not just moved
	l.seen[top] = true
	return l.sc.paths.foundGone(path)
}

// scanAbovePairs looks for detected renames, not yet decided on, whose old directory is gone although no event has
// reported that, and scans the old and the new directory. A peer's version can lead to the scan of one file in a
// renamed directory before the event arrives. That file would otherwise be published as a move of its own.
func (l lostDirs) scanAbovePairs() {
	sc := l.sc
	for _, p := range sc.renames.Pairs() {
		if p.Route != renames.Undecided {
			continue
		}
		if top := l.above(p.From); top != "" && !l.seen[top] && !sc.paths.foundGone(top) {
			l.seen[top] = true
			sc.scanPath(top, changecheck.ByEvent)
			sc.scanWithParents(dirOf(p.To))
		}
	}
}

// scanHeld scans the held paths below dir whose changes a walk cannot see. A held new file that is gone is neither
// listed nor recorded. A file of a missing disk that is back matches its record.
func (sc *scanner) scanHeld(dir string) {
	covers := folder.Below(dir)
	for path, h := range sc.paths.holds() {
		mayBeGone := (!h.Reverting || h.ofCopy()) && h.attrs != nil
		mayBeBack := h.Is(hold.OtherDisk) && !h.Reverting
		if !covers(path) || !mayBeGone && !mayBeBack {
			continue
		}
		info, err := sc.root.Lstat(path)
		isBack := mayBeBack && err == nil && (h.attrs == nil || folder.SameDisk(sc.catalog.CurrentDisk(path), info))
		if mayBeGone && folder.Absent(err) || isBack {
			sc.scanPath(path, changecheck.ByScan)
		}
	}
}

// foundGoneBelow finds the known paths that are gone from a directory, at any depth.
func (sc *scanner) foundGoneBelow(dir string, trigger changecheck.Trigger) {
	if sc.catalog.CurrentDisk(dir).Kind != merkle.Dir || sc.paths.foundGone(dir) {
		return
	}
	sc.foundGoneIn(dir, trigger)
	for _, name := range slices.Sorted(sc.tree.Names(dir)) {
		sc.foundGoneBelow(merkle.Join(dir, name), trigger)
	}
}
