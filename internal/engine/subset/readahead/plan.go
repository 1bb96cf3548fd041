package readahead

import (
	"strings"

	"resonate/merkle"
)

// A File is a file to read ahead.
type File struct {
	Path string
	Size int64
}

// A plan is the state of one call of Plan.
type plan struct {
	*Walker
	picked   []File
	room     int64 // bytes that are left in the cache
	hasRoom  bool  // room is known
	examined int
}

// Plan returns the files to download after the reads since its last call. The caller reports the end of each download.
func (w *Walker) Plan() []File {
	p := plan{Walker: w}
	for _, dir := range w.due {
		d := w.top
		for name := range names(dir) {
			d = d.child(name)
		}
		for ; d != nil; d = d.parent {
			p.pickIn(d)
		}
	}
	w.due = w.due[:0]
	return p.picked
}

// pickIn picks the files that the evidence in d allows.
func (p *plan) pickIn(d *directory) {
	reach := d.reach()
	if reach.files+reach.tree == 0 {
		return
	}
	if !p.hasRoom {
		p.room, p.hasRoom = share(p.folder.Room(), p.top.unopened), true
	}
	if p.pickFiles(d, scope{d, max(reach.files, reach.tree)}) {
		p.pickBelow(d, scope{d, reach.tree})
	}
}

// A scope is a directory with the limit on what is unopened below it.
type scope struct {
	top   *directory
	limit int64
}

// pickFiles picks files in d. It returns false if it has met a limit.
func (p *plan) pickFiles(d *directory, s scope) bool {
	if !p.affords(s, minCost) || !p.load(d) {
		return false
	}
	for it := range d.files.following(d.at, p.lean.order()) {
		path := merkle.Join(d.path, it.name)
		if size, missing := p.folder.Missing(path); missing && size <= maxFile && !d.read[it.name] {
			if !p.affords(s, cost(size)) {
				return false
			}
			p.pick(d, File{path, size})
		}
		d.files.finish(it)
	}
	return true
}

// pickBelow is pickFiles for the subdirectories of d, depth first.
func (p *plan) pickBelow(d *directory, s scope) bool {
	for it := range d.dirs.following(d.at, p.lean.order()) {
		if sub := d.child(it.name); !p.pickFiles(sub, s) || !p.pickBelow(sub, s) {
			return false
		}
		d.dirs.finish(it)
	}
	return true
}

// affords reports whether all limits leave room for a cost.
func (p *plan) affords(s scope, cost int64) bool {
	return cost <= min(p.room, s.limit-s.top.unopened, maxInFlight-p.inFlight)
}

func (p *plan) pick(d *directory, f File) {
	cost := cost(f.Size)
	p.release(f.Path) // it was picked before a pause in d
	p.picked = append(p.picked, f)
	p.unopened[f.Path], p.flying[f.Path] = prefetched{d, cost}, cost
	p.room, p.inFlight = p.room-cost, p.inFlight+cost
	for ; d != nil; d = d.parent {
		d.unopened += cost
	}
}

// load lists d, unless that has been done. It returns false if this plan has listed too much. It leaves out hidden
// directories such as .git, which many programs skip. They are read ahead once a program walks through them.
func (p *plan) load(d *directory) bool {
	if d.loaded || p.examined >= maxExamined {
		return d.loaded
	}
	for name, e := range p.folder.Children(d.path) {
		switch p.examined++; {
		case e.IsDir() && !strings.HasPrefix(name, "."):
			d.dirs.add(name)
		case e.Live() && e.Kind == merkle.File && e.Size <= maxFile:
			d.files.add(name)
		}
	}
	d.loaded = true
	return true
}
