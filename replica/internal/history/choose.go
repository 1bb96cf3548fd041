package history

import (
	"maps"
	"slices"
	"time"

	"resonate/audit"
	"resonate/folder"
	"resonate/merkle"
)

// This file decides what a restore is to bring back. It does no I/O.

const (
	// pauseOfDeletion is the pause after which a deletion counts as a separate one.
	pauseOfDeletion = 5 * time.Second
	// mtimesDiffer is the most by which the clocks that set mtimes are assumed to be wrong.
	mtimesDiffer = time.Minute
	// listedTo is the precision of the times that history prints. Such a time names a version.
	listedTo = time.Millisecond
	// triesPerNode bounds how many versions of a path are read from each history in search of a content.
	triesPerNode = 3
)

// A wish is one path that is to come back.
type wish struct {
	path       string
	kind       merkle.Kind // 0: not known
	candidates []version   // the likeliest first
	when       time.Time   // it was deleted or replaced
	movedTo    string

	// Unless states is nil, a candidate has to prove that it is the version: see accepts.
	states  timeline
	content audit.ContentHash // zero: not known
	since   time.Time         // when the version came to the path
}

// accepts reports whether a candidate with the given content is the wanted version. What was displaced here after that
// version came, and was never synced, counts as well: it is later work of the user.
func (w *wish) accepts(v version, content audit.ContentHash) bool {
	unknown := w.content == audit.ContentHash{}
	switch {
	case w.states == nil, !unknown && content == w.content:
		return true
	case v.kind == merkle.File && w.states.had(content):
		return false
	case v.from == nil:
		return v.Time.After(w.since)
	}
	return unknown && v.Time.After(w.since.Add(-skewStep))
}

// A chooser has what is known of the paths at and below top.
type chooser struct {
	top      string
	past     *past
	versions map[string][]version     // by path, the newest first
	onDisk   func(string) merkle.Kind // 0: nothing is there
	ignored  func(path string, isDir bool) bool
}

// paths returns all paths in question, in order. What is ignored here counts only if it is kept here.
func (c *chooser) paths() []string {
	set, below := make(map[string]bool), folder.Below(c.top)
	for path := range c.versions {
		if below(path) {
			set[path] = true
		}
	}
	top, _ := c.past.find(c.top)
	top.walk(c.top, func(path string, n *node) {
		isDir := slices.ContainsFunc(n.states, func(s state) bool { return s.kind == merkle.Dir })
		if len(n.states) > 0 && !c.ignored(path, isDir) {
			set[path] = true
		}
	})
	return slices.Sorted(maps.Keys(set))
}

// latest chooses the version before the current one if top is a file. Of a directory it chooses what the last run of
// deletions has taken.
func (c *chooser) latest() []wish {
	var all []wish
	for _, path := range c.paths() {
		last, known := c.past.of(path).last()
		there := c.onDisk(path)
		if there == merkle.Dir || path != c.top && (there != 0 || known && (last.live() || last.movedTo != "")) {
			continue
		}
		w := c.previous(path)
		if there != 0 && (w.kind == merkle.Dir || w.since.IsZero() && len(w.candidates) == 0) {
			continue // a file without an earlier version
		}
		if len(w.states) == 1 && !last.own && there == 0 && len(w.candidates) == 0 && path != c.top {
			continue // this node has only heard of its deletion
		}
		all = append(all, w)
	}
	begun := beginOfLastRun(all)
	return consistent(slices.DeleteFunc(all, func(w wish) bool { return w.when.Before(begun) }), time.Time.After)
}

// previous returns the wish for what a path held before its last change.
func (c *chooser) previous(path string) wish {
	w := wish{path: path, candidates: c.versions[path], states: c.past.of(path)}
	last, known := w.states.last()
	switch i := w.states.previous(); {
	case i >= 0:
		w.kind, w.content, w.since = w.states[i].kind, w.states[i].content, w.states[i].since
	case known && !(c.past.complete && last.live()):
		w.since = c.past.begins // it was there before the audit
	}
	w.narrow()
	// The time of the newest version is no guide if that may be an older one than is wanted.
	w.when, w.movedTo = last.since, last.movedTo
	if len(w.candidates) > 0 && (!known || !last.own && len(w.states) <= 2) {
		w.when = w.candidates[0].Time
	}
	return w
}

// beginOfLastRun returns when the last run of deletions began.
func beginOfLastRun(all []wish) (begun time.Time) {
	for _, w := range slices.SortedFunc(slices.Values(all), func(a, b wish) int { return b.when.Compare(a.when) }) {
		if !begun.IsZero() && begun.Sub(w.when) > pauseOfDeletion {
			break
		}
		begun = w.when
	}
	return begun
}

// datedBefore reports whether the mtime of the version is well before a time. Then it counts as existing by that time.
func (w *wish) datedBefore(when time.Time) bool {
	return len(w.candidates) > 0 && w.kind != merkle.Dir && w.candidates[0].MTime.Before(when.Add(-mtimesDiffer))
}

// asOf chooses what was there at a time, and is not now.
func (c *chooser) asOf(at time.Time) []wish {
	var all []wish
	for _, path := range c.paths() {
		if w, ok := c.versionAt(path, at); ok && !(w.kind == merkle.Dir && c.onDisk(path) == merkle.Dir) {
			all = append(all, w)
		}
	}
	return consistent(all, time.Time.Before)
}

// versionAt returns the wish for what a path held at a time, unless there is nothing to restore.
func (c *chooser) versionAt(path string, at time.Time) (w wish, ok bool) {
	states := c.past.of(path)
	w = wish{path: path, candidates: c.displacedFrom(path, at)}
	switch i := states.at(at); {
	case len(w.candidates) > 0 && w.candidates[0].Time.Sub(at) < listedTo:
	case i >= 0 && states[i].live() && i == len(states)-1: // only a change that was never synced can have been there
		w.candidates = slices.DeleteFunc(w.candidates, func(v version) bool { return v.from != nil })
	case i >= 0 && states[i].live():
		w.states, w.kind, w.content, w.since = states, states[i].kind, states[i].content, states[i].since
		w.when, w.movedTo = states[i+1].since, states[i+1].movedTo
		w.candidates = append(w.candidates, c.displacedJustBefore(path, at)...)
		w.narrow()
		now, _ := states.last()
		isBack := now.kind == merkle.File && w.kind == merkle.File && now.content == w.content
		return w, !isBack
	case i < 0 && !c.past.complete && len(states) > 0 && at.After(c.past.begins): // it is older than the audit
		w.states, w.since, w.when = states, c.past.begins, states[0].since
		w.narrow()
		return w, len(w.candidates) > 0 || !states[0].live()
	case path != c.top && (i >= 0 || len(states) > 0 && states[0].live() && c.past.complete && at.After(c.past.begins)):
		if w.narrow(); !w.datedBefore(at) {
			return w, false // it was made later
		}
	}
	if w.narrow(); len(w.candidates) == 0 {
		return w, false
	}
	w.when = w.candidates[0].Time
	return w, true
}

// displacedFrom returns the versions of a path that were displaced at or after a time, the oldest first.
func (c *chooser) displacedFrom(path string, at time.Time) (out []version) {
	for _, v := range slices.Backward(c.versions[path]) {
		if !v.Time.Before(at) {
			out = append(out, v)
		}
	}
	return out
}

// displacedJustBefore returns the peers' versions that may be dated before a time only because clocks differ.
func (c *chooser) displacedJustBefore(path string, at time.Time) []version {
	return slices.DeleteFunc(slices.Clone(c.versions[path]), func(v version) bool {
		return v.from == nil || !v.Time.Before(at) || at.Sub(v.Time) > skewStep
	})
}

// narrow keeps the likeliest candidates of each node that are of the wanted kind. If this node seems to keep the
// likeliest one, too, that comes first.
func (w *wish) narrow() {
	if len(w.candidates) == 0 {
		return
	}
	if w.kind == 0 {
		w.kind = w.candidates[0].kind
	}
	taken := make(map[*client]int)
	w.candidates = slices.DeleteFunc(slices.Clone(w.candidates), func(v version) bool {
		if (v.kind == merkle.Dir) != (w.kind == merkle.Dir) {
			return true
		}
		taken[v.from]++
		return taken[v.from] > triesPerNode
	})
	if w.content == (audit.ContentHash{}) { // equal sizes and times prove nothing
		return
	}
	if i := slices.IndexFunc(w.candidates, func(v version) bool {
		return v.from == nil && v.Size == w.candidates[0].Size && v.MTime.Equal(w.candidates[0].MTime)
	}); i > 0 {
		w.candidates[0], w.candidates[i] = w.candidates[i], w.candidates[0]
	}
}

// consistent decides where a path is wanted as a file, and as a directory of other wishes. The side whose time wins
// stays. A path of unknown kind with wishes below it is a directory. all is sorted by path.
func consistent(all []wish, wins func(a, b time.Time) bool) []wish {
	files := make(map[string]*wish)
	for i := range all {
		if all[i].kind != merkle.Dir {
			files[all[i].path] = &all[i]
		}
	}
	lost := make(map[string]bool)
	for _, w := range all {
		for dir, _ := merkle.SplitPath(w.path); dir != ""; dir, _ = merkle.SplitPath(dir) {
			switch f := files[dir]; {
			case f == nil:
			case f.kind != 0 && wins(f.when, w.when):
				lost[w.path] = true
			default:
				lost[dir] = true
			}
		}
	}
	return slices.DeleteFunc(all, func(w wish) bool { return lost[w.path] })
}
