// Package readahead decides which files a lazy node downloads before a program opens them.
//
// A program that walks through a directory would wait a round trip for each file. A Walker learns which directories
// are listed and which missing files are read. From that it finds the directories that programs walk through, and picks
// small files there, those nearest to the program first. It picks files only after a read, so it stops when the program
// does. rule.go has the rules for where and how much. The package does no I/O, and reads no clock.
package readahead

import (
	"iter"
	"slices"
	"strings"
	"time"

	"resonate/merkle"
)

// A Folder is what a Walker needs to know of the synced folder.
type Folder interface {
	// Children yields the names and entries in a directory. An entry may be nil.
	Children(dir string) iter.Seq2[string, *merkle.Entry]
	// Missing returns the size of a file, and whether it is neither here nor being downloaded.
	Missing(path string) (size int64, missing bool)
	// Room returns how many bytes can be downloaded without evicting anything.
	Room() int64
}

// A Walker follows the walks of all programs through one folder. It is not safe for concurrent use.
type Walker struct {
	folder   Folder
	top      *directory           // nil: no file was read lately
	listed   map[string]time.Time // when directories were last listed
	lastList time.Time
	due      []string // the last reads since Plan
	lean     orderScore

	unopened map[string]prefetched // the files that were picked, and not opened since
	flying   map[string]int64      // the costs of those that are being downloaded
	inFlight int64                 // their sum
}

// A directory is the state of the walk in one directory.
type directory struct {
	accessPattern
	path     string
	parent   *directory
	children map[string]*directory
	last     time.Time       // of the last read at or below it; zero: there was none
	at       string          // the name in it under which that was
	read     map[string]bool // the names of the files that were read
	unopened int64           // the cost of the unopened files below it

	loaded      bool // files and dirs are filled
	files, dirs listing
}

// A prefetched is a file that is read ahead.
type prefetched struct {
	in   *directory
	cost int64
}

const (
	maxListed   = 1 << 14 // directories whose listing is remembered; a walk lists the upper ones first
	maxDue      = 16      // reads from which one Plan starts
	maxExamined = 1 << 13 // names after which a Plan lists no further directory
)

// New returns a Walker that has seen nothing.
func New(f Folder) *Walker { return &Walker{folder: f, flying: make(map[string]int64)} }

// Listed notes that a program has listed a directory.
func (w *Walker) Listed(dir string, now time.Time) {
	if w.listed == nil {
		w.listed = make(map[string]time.Time)
	}
	if _, known := w.listed[dir]; known || len(w.listed) < maxListed {
		w.listed[dir], w.lastList = now, now
	}
}

// Opened notes that a program opens a file. That counts as a read only if the file was read ahead.
func (w *Walker) Opened(path string, now time.Time) {
	if _, picked := w.unopened[path]; picked {
		w.Read(path, now)
	}
}

// AwaitsOpens reports whether Opened can have an effect.
func (w *Walker) AwaitsOpens() bool { return len(w.unopened) > 0 }

// Read notes that a program needs a file that is not downloaded.
func (w *Walker) Read(path string, now time.Time) {
	w.Expire(now)
	w.release(path)
	dir, name := merkle.SplitPath(path)
	d := w.enter(dir, now)
	if d.read[name] {
		return
	}
	if d.read == nil {
		d.read = make(map[string]bool)
	}
	d.read[name] = true
	wasWalked := d.walked()
	d.reads++
	if d.finished = d.finished || !d.walked() && !w.lacksOthers(d); d.walked() && !wasWalked {
		d.countWalked(1)
	}
	for up := d; up != nil; up = up.parent {
		if up.at != "" && up.at != name {
			w.lean = w.lean.after(up.at, name)
		}
		up.at, up.readsBelow = name, up.readsBelow+1
		_, name = merkle.SplitPath(up.path)
	}
	if !slices.Contains(w.due, dir) && len(w.due) < maxDue {
		w.due = append(w.due, dir)
	}
}

// enter returns the state of a directory in which a file is read. It starts afresh wherever the walk has paused.
func (w *Walker) enter(dir string, now time.Time) *directory {
	if w.top == nil {
		w.top, w.unopened = new(directory), make(map[string]prefetched)
	}
	visit := func(d *directory) {
		d.last, d.listed = now, d.listed || now.Sub(w.listed[d.path]) < walkPause
	}
	d := w.top
	visit(d)
	for name := range names(dir) {
		if old := d.children[name]; old != nil && !old.last.IsZero() && now.Sub(old.last) >= walkPause {
			old.countWalked(-old.dirsBelow)
			delete(d.children, name)
		}
		d = d.child(name)
		visit(d)
	}
	return d
}

// names yields the names in a path.
func names(path string) iter.Seq[string] {
	return strings.FieldsFuncSeq(path, func(r rune) bool { return r == '/' })
}

// child returns the state of a subdirectory, which it creates if necessary.
func (d *directory) child(name string) *directory {
	if d.children[name] == nil {
		if d.children == nil {
			d.children = make(map[string]*directory)
		}
		d.children[name] = &directory{path: merkle.Join(d.path, name), parent: d}
	}
	return d.children[name]
}

// countWalked adds n, which may be negative, to the walked directories at or below d, and updates the branches above.
func (d *directory) countWalked(n int) {
	for ; d != nil; d = d.parent {
		before := min(d.dirsBelow, 1)
		if d.dirsBelow += n; d.parent != nil {
			d.parent.branches += min(d.dirsBelow, 1) - before
		}
	}
}

// lacksOthers reports whether d has a file that nobody has read, and that is missing or was read ahead.
func (w *Walker) lacksOthers(d *directory) bool {
	for name, e := range w.folder.Children(d.path) {
		if !e.Live() || e.Kind != merkle.File || d.read[name] {
			continue
		}
		path := merkle.Join(d.path, name)
		if _, missing := w.folder.Missing(path); missing || w.unopened[path].in != nil {
			return true
		}
	}
	return false
}

// Ended notes that the download of a file has ended, with or without success. No file is picked twice in a walk.
func (w *Walker) Ended(path string) {
	w.inFlight -= w.flying[path]
	delete(w.flying, path)
}

// release stops counting a file as unopened.
func (w *Walker) release(path string) {
	p := w.unopened[path]
	delete(w.unopened, path)
	for d := p.in; d != nil; d = d.parent {
		d.unopened -= p.cost
	}
}

// Expire drops what is too old to count. It returns the time after which to call it again, or 0 if nothing is left.
func (w *Walker) Expire(now time.Time) (again time.Duration) {
	if w.top != nil && now.Sub(w.top.last) >= walkPause {
		w.top, w.unopened, w.due, w.lean = nil, nil, nil, 0
	}
	if now.Sub(w.lastList) >= walkPause {
		w.listed = nil
	}
	if w.top == nil && w.listed == nil {
		return 0
	}
	return walkPause
}
