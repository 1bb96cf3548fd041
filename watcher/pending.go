package watcher

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// A Batch is what may have changed since it was last reported. Paths are relative to the root and slash-separated.
type Batch struct {
	// Paths may have been created, changed, removed or renamed. Each is listed once, parents first. The root (".") is
	// listed only with kqueue. The reader must check what is there now:
	//   - nothing: everything at and below the path is gone.
	//   - a directory: known children that it no longer has are gone too. It may be a different directory than before,
	//     and the children of the old one are not reported. Everything in a new directory is reported, at every depth.
	Paths []string
	// Rescan names directories ("." is the root) whose whole subtree must be compared again. None is below another.
	Rescan []string
	// Changes holds the kind of change for those of Paths and Rescan for which it is not Content. For a directory of
	// Rescan, it covers everything below.
	Changes map[string]Change
	// Renames lists renames within the folder, in their order. It may be incomplete.
	Renames []Rename
	// Closed lists those of Paths that a writer has closed. Watcher.Closed returns the other closed files.
	Closed []string
	// Tree, if it is not zero, is the rename of a large directory: see Options.MovedTrees. Both names are among Paths.
	// The contents of the new one are not reported. This batch or a later one has it in Rescan.
	Tree Rename

	created map[string]bool
}

// Created reports whether the last event that gave or took the name of one of Paths has given it to a file. All earlier
// events of the folder are then in this batch or in earlier ones, except those of files that are still being written.
func (b Batch) Created(path string) bool { return b.created[path] }

// A Change is the most that may have happened to a path, according to its events.
type Change uint8

const (
	Attributes Change = iota + 1 // mode, times, and the like
	Names                        // it appeared or vanished by a rename, a link or a removal
	Content                      // it may have been written to
	Shared                       // like Content, and the file may have other names (hard links)
)

// Change returns the kind of change for one of Paths or Rescan.
func (b Batch) Change(path string) Change {
	if c := b.Changes[path]; c != 0 {
		return c
	}
	return Content
}

const (
	// perDirMax is the number of pending paths in one directory above which they become one rescan of it.
	perDirMax = 8192
	// pendingMax is the number of pending paths above which they become rescans of their top-level directories.
	pendingMax = 128 * 1024
	// rescanMax is the number of rescans above which they become one rescan of the whole folder.
	rescanMax = 8192
)

// pending is the batch that grows while the reader is busy. Its size is bounded by the constants above.
type pending struct {
	dirs    map[string]map[string]Change // by directory and name; never empty
	rescan  map[string]Change            // the greatest change below each
	created map[string]bool              // see Batch.Created
	renames []Rename                     // see Batch.Renames
	closed  []string                     // see Batch.Closed
	tree    Rename                       // see Batch.Tree
	n       int                          // names in dirs
}

func newPending() pending {
	return pending{dirs: make(map[string]map[string]Change), rescan: make(map[string]Change), created: make(map[string]bool)}
}

func (p *pending) empty() bool { return p.n == 0 && len(p.rescan) == 0 }

func (p *pending) add(rel string, c Change) {
	if p.absorb(rel, c) {
		return
	}
	dir, name := path.Dir(rel), path.Base(rel)
	names := p.dirs[dir]
	if names == nil {
		names = make(map[string]Change)
		p.dirs[dir] = names
	}
	before := names[name]
	names[name] = max(before, c)
	if before != 0 {
		return
	}
	p.n++
	switch {
	case len(names) > perDirMax:
		p.addRescan(dir, maxChange(names))
	case p.n > pendingMax:
		p.collapse()
	}
}

// noteName follows the events that give or take the name of a path, after add.
func (p *pending) noteName(rel string, created, away bool) {
	switch {
	case away:
		delete(p.created, rel)
	case created && p.at(rel) != 0:
		p.created[rel] = true
	}
}

// at returns the pending change of the path itself, or 0.
func (p *pending) at(rel string) Change { return p.dirs[path.Dir(rel)][path.Base(rel)] }

func maxChange(changes map[string]Change) (c Change) {
	for _, other := range changes {
		c = max(c, other)
	}
	return c
}

// addRescan schedules a rescan of dir, below which a change of kind c was seen.
func (p *pending) addRescan(dir string, c Change) {
	if _, ok := p.rescan[dir]; ok {
		p.rescan[dir] = max(p.rescan[dir], c)
		return
	}
	if p.absorb(dir, c) {
		return
	}
	if len(p.rescan) >= rescanMax {
		dir, c = ".", Content
	}
	if dir == "." {
		for _, names := range p.dirs {
			c = max(c, maxChange(names))
		}
		c = max(c, maxChange(p.rescan))
		*p = newPending()
	}
	p.rescan[dir] = c
	p.n -= len(p.dirs[dir])
	delete(p.dirs, dir)
}

// collapse replaces all paths below the top level with rescans.
func (p *pending) collapse() {
	for dir, names := range p.dirs {
		if dir != "." {
			top, _, _ := strings.Cut(dir, "/")
			p.n -= len(names)
			delete(p.dirs, dir)
			p.addRescan(top, maxChange(names))
		}
	}
}

// absorb adds a change to the rescan of a directory above the path. It returns false if there is no such rescan.
func (p *pending) absorb(rel string, c Change) bool {
	for len(p.rescan) > 0 && rel != "." {
		rel = path.Dir(rel)
		if before, ok := p.rescan[rel]; ok {
			p.rescan[rel] = max(before, c)
			return true
		}
	}
	return false
}

// take empties p into a batch. Sorted by bytes, a directory comes before what is in it.
func (p *pending) take() Batch {
	b := Batch{Paths: make([]string, 0, p.n), Changes: make(map[string]Change), Renames: p.renames, Closed: p.closed, Tree: p.tree, created: p.created}
	for dir, names := range p.dirs {
		for name, c := range names {
			rel := path.Join(dir, name)
			if p.absorb(rel, c) {
				continue
			}
			if b.Paths = append(b.Paths, rel); c != Content {
				b.Changes[rel] = c
			}
		}
	}
	slices.Sort(b.Paths)
	for _, dir := range slices.Backward(slices.Sorted(maps.Keys(p.rescan))) { // children first
		if p.absorb(dir, p.rescan[dir]) {
			continue
		}
		if b.Rescan = append(b.Rescan, dir); p.rescan[dir] != Content {
			b.Changes[dir] = p.rescan[dir]
		}
	}
	slices.Reverse(b.Rescan)
	*p = newPending()
	return b
}
