package replica

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"

	"resonate/beneath"
	"resonate/folder"
	"resonate/merkle"
	"resonate/watcher"
)

// An event of a path, an event of a directory above it, or a scan shows that a known path is gone.

// foundMissing notes that path, and all below it, is gone.
func (r *Replica) foundMissing(path string, scan bool) {
	if d := r.goneDirs.nowAbove(path); d != nil { // its record may still be under the old name
		d.findings = append(d.findings, r.findingAt(path, scan))
	}
	isNews := r.catalog.CurrentDisk(path).Kind == merkle.Dir && r.tree.HasLive(path) && !r.foundGone(path)
	ctimesSuffice := r.ctimesShowWrites() || !r.catalog.Scanned() // the first scan has nothing else
	if r.goneDirs.byPath[path] != nil || isNews && ctimesSuffice && r.mayStayWhole(path) {
		r.dirMissing(path, scan)
	} else {
		r.missingWithAll(path, scan)
	}
}

// missingWithAll is foundMissing with a change for each path.
func (r *Replica) missingWithAll(path string, scan bool) {
	r.foundMissingBelow(path, scan)
	r.missing(path, scan)
	r.forgetRules(path)
}

// forgetRules forgets the rules and the mounts at and below a path that is gone.
func (r *Replica) forgetRules(path string) {
	r.rules.Forget(path)
	if r.rules.NoteGone(path) { // its files are marked as ignored by now, so the next scan fetches them
		r.mountChanged(path)
	}
}

func (r *Replica) foundMissingBelow(path string, scan bool) {
	missing := r.missing
	if r.ctimesShowWrites() {
		missing = r.missingWithTree
	}
	for below, e := range r.tree.All(path) {
		if longGone := !e.Live() && !r.catalog.HasLooseRecord(below) && r.at(below).facts == 0; longGone {
			continue
		}
		if c := r.at(below).change; c == nil || c.attrs != nil || c.scan { // else an event has reported it already
			missing(below, scan)
		}
	}
}

// missingWithTree is missing for a path in a directory that is gone. The move of a directory leaves the ctimes of
// its files as they are. So these show a write whose event was lost, and the other files need not be read again.
func (r *Replica) missingWithTree(path string, scan bool) {
	if !r.tick.ReadInTick(r.catalog.LastDisk(path)) {
		defer r.evidence.Use(func(string) watcher.Change { return watcher.Names })()
	}
	r.missing(path, scan)
	if r.foundGone(path) {
		r.at(path).change.withTree = true
	}
}

func (r *Replica) missing(path string, scan bool) {
	if dir := dirOf(path); r.catalog.HasRules(path) && r.refreshRules(dir) {
		return
	}
	r.renames.Gone(path)
	r.endRest(path)
	r.problem(path, "", "")
	if r.ownWrites.Drop(path) {
		if info, err := r.root.Lstat(path); err == nil && info.Kind != beneath.Dir {
			r.found(path, info, scan) // it came back while its events were still suppressed
			return
		}
	}
	if r.missingIgnored(path) {
		return
	}
	r.noteMissing(path)
	r.scanOtherNames(path)
	r.changed(&change{path: path, scan: scan, awaitedScans: r.scansToAwait()})
}

// foundGoneIn finds the known paths in a directory that are gone. New ones have their own events.
func (r *Replica) foundGoneIn(dir string, scan bool) {
	entries, _ := r.root.ReadDir(cmp.Or(dir, ".")) // a stat of each name would cost three system calls
	for _, path := range r.unlisted(dir, entries) {
		if _, err := r.root.Lstat(path); errors.Is(err, fs.ErrNotExist) {
			r.foundMissing(path, scan)
		}
	}
}

// unlisted returns the recorded paths in a directory that are not among its entries.
func (r *Replica) unlisted(dir string, entries []beneath.Entry) (paths []string) {
	there := make(map[string]bool, len(entries))
	for _, e := range entries {
		there[e.Name] = true
	}
	for name := range r.tree.Children(dir) {
		if path := merkle.Join(dir, name); !there[name] && r.catalog.CurrentDisk(path).Kind != 0 {
			paths = append(paths, path)
		}
	}
	return paths
}

// lostDirs remembers which directories are gone, so that a removed tree costs one stat, not one for each file.
type lostDirs struct {
	r    *Replica
	top  map[string]string // for each directory, the topmost missing one at or above it; "": it exists
	seen map[string]bool   // the missing directories that were scanned
}

func (r *Replica) lostDirs() lostDirs {
	return lostDirs{r, make(map[string]string), make(map[string]bool)}
}

// above returns the top-most directory above a path that is gone; "": all are there, or it is not known.
func (l lostDirs) above(path string) string {
	dir := dirOf(path)
	if dir == "" || l.r.shelf.Folds() {
		return ""
	}
	top, known := l.top[dir]
	if !known {
		if top = l.above(dir); top == "" {
			if _, err := l.r.root.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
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
	if !l.seen[top] && !l.r.foundGone(top) {
		l.r.scanPath(top, false)
	}
	l.r.expand(l.r.goneDirs.byPath[top]) // something has happened in it
	l.seen[top] = true
	return l.r.foundGone(path)
}

// scanHeld finds the held paths that are gone. A full scan misses them, because they have no record.
func (r *Replica) scanHeld(dir string) {
	covers := folder.Below(dir)
	for path, h := range r.paths.holds() {
		if (!h.Reverting || h.ofCopy()) && h.attrs != nil && covers(path) {
			if _, err := r.root.Lstat(path); folder.Absent(err) {
				r.scanPath(path, true)
			}
		}
	}
}

// foundGoneBelow finds the known paths that are gone from a directory, at any depth.
func (r *Replica) foundGoneBelow(dir string, scan bool) {
	if r.catalog.CurrentDisk(dir).Kind != merkle.Dir || r.foundGone(dir) {
		return
	}
	r.foundGoneIn(dir, scan)
	for _, name := range slices.Sorted(r.tree.Names(dir)) {
		r.foundGoneBelow(merkle.Join(dir, name), scan)
	}
}
