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

// An event of a path, an event of a directory above it, or a scan shows that a known path is gone.

// foundMissing notes that path, and all below it, is gone.
func (sc *scanner) foundMissing(path string, trigger changecheck.Trigger) {
	if !sc.evidence.InUse() {
		trigger = sc.indirectTrigger(path, trigger)
	}
	if d := sc.goneDirs.movedAbove(path); d != nil { // its record may still be under the old name
		d.findings = append(d.findings, sc.findingAt(path, trigger))
	}
	isNews := sc.catalog.CurrentDisk(path).Kind == merkle.Dir && sc.tree.HasLive(path) && !sc.paths.foundGone(path)
	ctimesSuffice := sc.ctimesShowWrites() || !sc.catalog.Scanned() // the first scan has nothing else
	if sc.goneDirs.byPath[path] != nil || isNews && ctimesSuffice && sc.mayStayUnexpanded(path) {
		sc.dirMissing(path, trigger)
	} else {
		sc.missingRecursively(path, trigger)
	}
}

// missingRecursively is foundMissing with a change for each path.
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

func (sc *scanner) foundMissingBelow(path string, trigger changecheck.Trigger) {
	missing := sc.missing
	if sc.ctimesShowWrites() {
		missing = sc.missingWithTree
	}
	for below := range sc.tree.PathsBelow(path) { // All would decode each note, in each scan
		if longGone := sc.tree.Kind(below) == merkle.Tombstone && !sc.catalog.HasLooseRecord(below) && sc.at(below).facts == 0; longGone {
			continue
		}
		if c := sc.at(below).change; c == nil || c.attrs != nil || c.trigger == changecheck.ByScan { // else an event has reported it already
			missing(below, trigger)
		}
	}
}

// missingWithTree is missing for a path in a directory that is gone. The move of a directory leaves the ctimes of
// its files as they are. So these show a write whose event was lost, and the other files need not be read again.
func (sc *scanner) missingWithTree(path string, trigger changecheck.Trigger) {
	if !sc.tick.ReadInTick(sc.catalog.LastDisk(path)) {
		defer sc.evidence.Use(func(string) watcher.Change { return watcher.Names })()
	}
	sc.missing(path, trigger)
	if sc.paths.foundGone(path) {
		sc.at(path).change.withTree = true
	}
}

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

// foundGoneIn finds the known paths in a directory that are gone. New ones have their own events.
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

// above returns the top-most directory above a path that is gone; "": all are there, or it is not known.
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

// scanAbove reports whether path is gone with a directory above it. It scans that directory the first time.
func (l lostDirs) scanAbove(path string) bool {
	top := l.above(path)
	if top == "" || folder.IsOurs(path) {
		return false
	}
	// Only once: what this node removed itself, or holds, is no change on a second scan either.
	if !l.seen[top] && !l.sc.paths.foundGone(top) {
		l.sc.scanPath(top, changecheck.ByEvent)
	}
	l.sc.expand(l.sc.goneDirs.byPath[top]) // something has happened in it
	l.seen[top] = true
	return l.sc.paths.foundGone(path)
}

// scanAbovePairs scans the directories of the new pairs whose old directory is gone, before any event has said so. A
// peer's version can lead to such a file first, which would then be moved out of its renamed directory by itself.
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

// scanHeld finds the held paths that are gone. A full scan misses them, because they have no record. It also
// finds the files of a missing disk that are back: the scan skips those, because they match their records.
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
