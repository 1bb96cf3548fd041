package history

import (
	"slices"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/folder"
	"resonate/internal/folder/audit"
	"resonate/internal/folder/ignore"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/pkg/appfiles/gitrepo"
)

// This file decides what a restore is to bring back. It does no I/O.

const (
	// pauseOfDeletion is the pause after which a deletion counts as a separate one.
	pauseOfDeletion = 5 * time.Second
	// listedTo is the precision of the times that history prints. Such a time names a version.
	listedTo = time.Millisecond
	// triesPerNode bounds how many versions of a path are read from each history in search of a content.
	triesPerNode = 3
)

// A restoreTarget is one path that is to come back.
type restoreTarget struct {
	path       string
	kind       merkle.Kind // 0: not known
	candidates []version   // the likeliest first
	when       time.Time   // it was deleted or replaced
	movedTo    string

	// See journals.go.
	isDatabase bool
	journals   []restoreTarget // that come back with a database
	stays      bool            // the candidate is the file in the folder
	proven     bool            // the audit shows that the journal was there at the time to restore
	undoesLog  bool            // the journal is not wanted if the database in the folder has just its commits

	// Unless states is nil, a candidate has to prove that it is the version: see accepts.
	states  timeline
	content audit.ContentHash // zero: not known
	since   time.Time         // when the version came to the path
	at      time.Time         // the time to restore; zero: the version is chosen otherwise
}

// accepts reports whether a candidate with the given content is the wanted version. What was displaced here after that
// version came, and was never synced, counts as well: it is later work of the user. It does not count for a
// point in time, because nothing proves when it was written.
func (w *restoreTarget) accepts(v version, content audit.ContentHash) bool {
	unknown := w.content == audit.ContentHash{}
	switch {
	case !unknown && content == w.content:
		return true
	case !w.at.IsZero() && (!unknown || v.datedAfter(w.at)):
		return false
	case w.states == nil:
		return true
	case v.StoredAs != "" && !unknown, v.kind == merkle.File && w.states.had(content):
		return false
	case v.from == nil:
		return v.Time.After(w.since)
	}
	return unknown && v.Time.After(w.since.Add(-session.SkewStep))
}

// datedAfter reports whether a version came to its path after a time. Only the store records that. Elsewhere the mtime
// of a file or link may show it, but an earlier one proves nothing.
func (v version) datedAfter(at time.Time) bool {
	if v.stored != nil {
		return v.stored.Since.After(at)
	}
	return v.kind != merkle.Dir && v.MTime.After(at)
}

// A chooser has what is known of the paths at and below top.
type chooser struct {
	top       string
	only      pathSet // the paths at or below top that are in question
	past      *renames
	versions  map[string][]version     // by the path under which they are stored, the newest first
	renamed   map[string][]version     // by path: those that are stored under other names, the newest first
	onDisk    func(string) merkle.Kind // 0: nothing is there
	store     storeHistory
	selection ignore.Selection
	inFolder  func(string) (version, bool)
	ignored   func(path string, isDir bool) bool

	incomplete bool // some history could not be asked
}

// paths returns all paths in question, in order. What is ignored here counts only if it is kept here, and a lock
// of git only if the user names it.
func (c *chooser) paths() []string {
	var paths []string
	for _, byPath := range []map[string][]version{c.versions, c.store.byPath} {
		for path, versions := range byPath {
			if c.only.covers(path) && !c.leavesOut(path, versions[0].kind == merkle.Dir) {
				paths = append(paths, path)
			}
		}
	}
	for _, root := range c.only.roots() {
		top, _ := c.past.find(root)
		top.walk(root, func(path string, n *node) {
			isDir := slices.ContainsFunc(n.states, func(s state) bool { return s.kind == merkle.Dir })
			if len(n.states) > 0 && !c.ignored(path, isDir) && !c.leavesOut(path, isDir) {
				paths = append(paths, path)
			}
		})
	}
	paths = slices.DeleteFunc(paths, func(path string) bool { return path != c.top && gitrepo.IsLock(path) })
	slices.Sort(paths)
	return slices.Compact(paths)
}

// restorable is paths without the swap files that the user has not named.
func (c *chooser) restorable() []string {
	return slices.DeleteFunc(c.paths(), func(path string) bool { return path != c.top && appfiles.IsSwapFile(path) })
}

// latest chooses the version before the current one if top is a file. Of a directory it chooses what the last run of
// deletions has taken.
func (c *chooser) latest() []restoreTarget {
	var all []restoreTarget
	for _, path := range c.restorable() {
		there := c.onDisk(path)
		if there == merkle.Dir || path != c.top && (there != 0 || !c.isDeleted(path)) {
			continue
		}
		w := c.previous(path)
		if isFirst := w.kind == merkle.Dir || w.since.IsZero() && len(w.candidates) == 0; there != 0 && isFirst {
			continue // a file without an earlier version
		}
		if path != c.top && len(w.candidates) == 0 && c.onlyHeardOf(path) {
			continue
		}
		all = append(all, w)
	}
	begun := beginOfLastRun(all)
	return consistent(slices.DeleteFunc(all, func(w restoreTarget) bool { return w.when.Before(begun) }), time.Time.After)
}

// isDeleted reports whether a path that is absent from the folder is to come back under this name. It is not if it was
// moved, or if its directory was moved within top after its deletion.
func (c *chooser) isDeleted(path string) bool {
	if c.livesOnInStore(path) {
		return false
	}
	last, known := c.past.of(path).last()
	carried := last.carriedTo != "" && folder.Below(c.top)(last.carriedTo)
	return !known || !last.live() && last.to == nil && !carried
}

// onlyHeardOf reports whether all that this node knows of a path is that a peer has deleted it.
func (c *chooser) onlyHeardOf(path string) bool {
	states := c.past.of(path)
	if len(states) != 1 || states[0].own {
		return false
	}
	from := states[0].from
	return from == nil || c.onlyHeardOf(from.path)
}

// previousInAudit is previous, as far as this machine has seen the changes.
func (c *chooser) previousInAudit(path string) restoreTarget {
	states, l := c.past.of(path), c.past.pathHistoryOf(path)
	last, known := states.last()
	w := restoreTarget{path: path, candidates: c.versions[path], states: c.past.timelineOf(l), when: last.since}
	at, found := c.past.previous(l)
	if found {
		w.want(c.past.state(at))
		if last.extends { // the parts of the current version have been displaced after it
			w.candidates = append(c.displacedFrom(path, w.since), c.displacedJustBefore(path, w.since)...)
		}
	} else if known && !last.live() {
		w.since = c.past.begins
	}
	w.narrow()
	// The time of the newest version is no guide if that may be an older one than is wanted.
	if len(w.candidates) > 0 && (!known || !last.own && len(states) <= 2) {
		w.when = w.candidates[0].Time
	}
	if found {
		c.followRenames(&w, at)
	}
	return w
}

func (w *restoreTarget) want(s state) { w.kind, w.content, w.since = s.kind, s.content, s.since }

// followRenames adds the candidates that are stored under other names to the wish for the state at. If that file is
// still in the folder under another name, it is copied only where a new one has replaced it, as an editor's backup is.
// Otherwise the message says where it is.
func (c *chooser) followRenames(w *restoreTarget, at ref) {
	same := c.past.follow(at)
	var likely, others []version
	for _, v := range c.renamed[w.path] {
		if slices.Contains(same, v.state) {
			likely = append(likely, v)
		} else if w.content != (audit.ContentHash{}) { // a peer that was away displaces a version late
			others = append(others, v)
		}
	}
	renamed := restoreTarget{kind: w.kind, content: w.content, candidates: append(likely, others...)}
	renamed.narrow()
	w.kind, w.candidates = renamed.kind, slices.Concat(w.candidates, renamed.candidates)

	place := c.past.current(at)
	if place == "" || place == w.path {
		c.addStored(w, same)
		return
	}
	if backup, ok := c.inFolder(place); ok && c.onDisk(w.path) == merkle.File {
		backup.Path = w.path
		w.candidates = append(w.candidates, backup)
		return
	}
	w.movedTo = place
}

// beginOfLastRun returns when the last run of deletions began.
func beginOfLastRun(all []restoreTarget) (begun time.Time) {
	for _, w := range slices.SortedFunc(slices.Values(all), func(a, b restoreTarget) int { return b.when.Compare(a.when) }) {
		if !begun.IsZero() && begun.Sub(w.when) > pauseOfDeletion {
			break
		}
		begun = w.when
	}
	return begun
}

// asOf chooses what was there at a time, and is not now.
func (c *chooser) asOf(at time.Time) []restoreTarget {
	var all []restoreTarget
	for _, path := range c.restorable() {
		if w, ok := c.presentVersionAt(path, at); ok {
			all = append(all, w)
		}
	}
	return consistent(all, time.Time.Before)
}

// versionAt returns the wish for what a path held at a time, unless there is nothing to restore.
func (c *chooser) versionAt(path string, at time.Time) (w restoreTarget, ok bool) {
	if w = c.listedAt(path, at); len(w.candidates) > 0 {
		return w, true
	}
	if w, ok, decided := c.storedAt(path, at); decided {
		return w, ok
	}
	states, l := c.past.of(path), c.past.pathHistoryOf(path)
	i := states.at(at)
	wasThere := i >= 0 && states[i].live()
	if former, renamed := c.past.formerState(l, path, at); renamed && !wasThere {
		return c.underFormerName(path, at, l[former:], c.past.timelineOf(l))
	}
	w = restoreTarget{path: path, at: at, candidates: c.displacedFrom(path, at)}
	switch {
	case wasThere && i < len(states)-1:
		w.states, w.candidates = states, append(w.candidates, c.displacedJustBefore(path, at)...)
		c.wantEnded(&w, ref{path, i})
		w = c.orMissedAt(w)
		return w, !c.isBack(w)
	case i >= 0: // it has not changed since, or it did not exist
		return w, false
	case len(states) > 0 && !c.past.complete && at.After(c.past.begins): // it is older than the audit
		w.states = states
		c.wantEnded(&w, ref{path, beforeAudit})
		return w, len(w.candidates) > 0 || !states[0].live()
	}
	return c.unaudited(w, states)
}

// unaudited completes the wish for a time before the first state of its path.
func (c *chooser) unaudited(w restoreTarget, states timeline) (_ restoreTarget, ok bool) {
	firstIsKnown := c.past.complete && len(states) > 0 && states[0].live()
	if firstIsKnown && w.at.After(c.past.begins) {
		return w, false // it was created later
	}
	duringAudit := func(v version) bool { return !c.past.begins.IsZero() && v.Time.After(c.past.begins) }
	w.candidates = slices.DeleteFunc(w.candidates, func(v version) bool {
		neverSynced := len(states) == 0 && v.from == nil && duringAudit(v)
		return neverSynced || v.datedAfter(w.at)
	})
	if w.narrow(); len(w.candidates) == 0 {
		return w, false
	}
	w.when = w.candidates[0].Time
	if len(states) > 0 && duringAudit(w.candidates[0]) {
		w.states = states
		if firstIsKnown { // no other content can be older than the audit
			w.want(states[0])
		}
	}
	return w, !c.isBack(w)
}

// listedAt returns the wish for the version that history lists with a time. It has no candidates if there is none.
func (c *chooser) listedAt(path string, at time.Time) restoreTarget {
	w := restoreTarget{path: path, candidates: c.displacedFrom(path, at)}
	if len(w.candidates) == 0 || w.candidates[0].Time.Sub(at) >= listedTo {
		w.candidates = slices.DeleteFunc(slices.Clone(c.renamed[path]), func(v version) bool {
			return path != c.top || v.Time.Before(at) || v.Time.Sub(at) >= listedTo
		})
		w.candidates = append(w.candidates, c.listedInStore(path, at)...)
	}
	if w.narrow(); len(w.candidates) > 0 {
		w.when = w.candidates[0].Time
	}
	return w
}

// wantEnded completes the wish for a state that is no longer current.
func (c *chooser) wantEnded(w *restoreTarget, at ref) {
	end, _ := c.past.next(at)
	w.want(c.past.state(at))
	w.when = end.since
	w.narrow()
	c.followRenames(w, at)
}

// isBack reports whether the path of a wish has the wanted content now.
func (c *chooser) isBack(w restoreTarget) bool {
	now, _ := c.past.of(w.path).last()
	return now.kind == merkle.File && w.kind == merkle.File && now.content == w.content
}

// underFormerName is versionAt for a file that had another name at the time. since is its pathHistory from then on. If
// top existed then, the file comes back under that name, or not at all. If top has got its name later, the file comes
// back under the first name that it has had in top.
func (c *chooser) underFormerName(path string, at time.Time, since pathHistory, states timeline) (w restoreTarget, ok bool) {
	top := c.past.of(c.top)
	i := top.at(at)
	topIsNew := len(top) > 0 && (i < 0 || !top[i].live())
	first := slices.IndexFunc(since, func(r ref) bool { return folder.Below(c.top)(r.path) })
	if !topIsNew || first < 0 || since[first].path != path || c.past.current(since[0]) == path {
		return w, false
	}
	w = restoreTarget{path: path, at: at, states: states, candidates: c.displacedFrom(path, at)}
	c.wantEnded(&w, since[0])
	return w, !c.isBack(w) && (since[0].i != beforeAudit || len(w.candidates) > 0)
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
		return v.from == nil || !v.Time.Before(at) || at.Sub(v.Time) > session.SkewStep
	})
}

// narrow keeps the likeliest candidates of each node that are of the wanted kind. If this node seems to keep the
// likeliest one, too, that comes first.
func (w *restoreTarget) narrow() {
	if len(w.candidates) == 0 {
		return
	}
	if w.kind == 0 {
		w.kind = w.candidates[0].kind
	}
	taken := make(map[source]int)
	w.candidates = slices.DeleteFunc(slices.Clone(w.candidates), func(v version) bool {
		isOther := v.stored != nil && w.content != (audit.ContentHash{}) && v.storedState().content != w.content
		if isOther || (v.kind == merkle.Dir) != (w.kind == merkle.Dir) {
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
func consistent(all []restoreTarget, wins func(a, b time.Time) bool) []restoreTarget {
	files := make(map[string]*restoreTarget)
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
	return slices.DeleteFunc(all, func(w restoreTarget) bool { return lost[w.path] })
}

// leavesOut reports whether a path is absent, and stays so because it is not selected. One that was deleted is restored
// if the user has named something outside the selection.
func (c *chooser) leavesOut(path string, isDir bool) bool {
	if !c.selection.LeavesOut(path, isDir) || c.onDisk(path) != 0 {
		return false
	}
	last, known := c.past.of(path).last()
	return known && last.live() || !c.selection.LeavesOut(c.top, true)
}
