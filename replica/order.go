package replica

import (
	"slices"
	"time"

	"resonate/merkle"
)

// A peer makes a directory for whatever it is told lives there, and moves a file out of the way for that. So changes
// are published in the order of the tree: a new directory before what lies in it, a deleted one after.

// dirPatience is how long what is in a new directory waits for one that waits for peers' versions: those may wait for
// what is in it.
const dirPatience = 500 * time.Millisecond

// afterDirs returns those changes that may be let out now; others wait for new directories above them.
func (r *Replica) afterDirs(found []*change, now time.Time) []*change {
	return slices.DeleteFunc(found, func(c *change) bool {
		if c.attrs == nil {
			return false
		}
		dir := r.precedingDir(c.path)
		if dir == "" && !c.meeting && r.belowFile(c.path) {
			r.lookAfter(c)
			r.wakeIn(awaitStep)
			return true
		}
		if dir == "" {
			return false
		}
		if c.since.IsZero() || !r.awaitsNewest(dir) {
			c.since = now
		}
		wait := dirPatience - now.Sub(c.since)
		if wait > 0 {
			r.paths.setChange(c.path, c)
			r.wakeIn(wait)
		}
		return wait > 0
	})
}

// afterContent returns those changes that may be let out now. A directory does not go before what was deleted in it,
// which may wait for a lock. A peer that was told of the directory alone would keep it for what lives there.
func (r *Replica) afterContent(found []*change) []*change {
	var above map[string]bool
	return slices.DeleteFunc(found, func(c *change) bool {
		if c.attrs != nil && c.attrs.Kind == merkle.Dir || !r.tree.Get(c.path).IsDir() {
			return false
		}
		if above == nil {
			above = r.aboveDeletions()
		}
		if above[c.path] {
			r.paths.setChange(c.path, c)
		}
		return above[c.path]
	})
}

// aboveDeletions returns the directories above all deletions that wait.
func (r *Replica) aboveDeletions() map[string]bool {
	above := make(map[string]bool)
	for path, c := range r.paths.changes() {
		if c.attrs != nil || !r.tree.Get(path).Live() {
			continue
		}
		for dir, _ := merkle.SplitPath(path); dir != "" && !above[dir]; dir, _ = merkle.SplitPath(dir) {
			above[dir] = true
		}
	}
	return above
}

// precedingDir returns a directory above a path that is new, and waits still, for its own lock perhaps; "": none. A
// peer that was told of what is in it would have to make one, and to make way for it.
func (r *Replica) precedingDir(path string) string {
	for dir, _ := merkle.SplitPath(path); dir != "" && !r.tree.Get(dir).IsDir(); dir, _ = merkle.SplitPath(dir) {
		if r.at(dir).change == nil && r.tree.Get(dir).Live() { // something else was agreed there, which has made way unseen yet
			r.look(dir, false)
		}
		if u := r.at(dir).change; u != nil && u.attrs != nil {
			return dir
		}
	}
	return ""
}

// belowFile tells whether a file or a link stands on the way to a path, as far as this node knows. What was found at
// the path then lay in a directory that stood there for a moment. No event need tell that it has gone.
func (r *Replica) belowFile(path string) bool {
	for dir, _ := merkle.SplitPath(path); dir != "" && !r.tree.Get(dir).IsDir(); dir, _ = merkle.SplitPath(dir) {
		if kind := r.diskAt(dir).Kind; kind != 0 && kind != merkle.Dir && r.at(dir).held == nil {
			return true
		}
	}
	return false
}
