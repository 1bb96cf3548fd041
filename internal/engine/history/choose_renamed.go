package history

import (
	"path/filepath"
	"time"

	"resonate/internal/folder"
	"resonate/merkle"
)

// A restore for a time puts a version at the name that its file has now. Otherwise the undo of a change in a renamed
// directory would leave the changed file in place, and one file under the old name. This file does no I/O.

// present follows the file of a state through its edits and its recorded moves. It returns the file's current state, or
// its deletion.
func (r *renames) present(at ref) ref {
	for {
		end, ended := r.next(at)
		switch next := (ref{at.path, at.i + 1}); {
		case !ended:
			return at
		case end.live() || r.isSave(next):
			at = next
		case end.to != nil:
			at = *end.to
		default:
			return next
		}
	}
}

// presentName returns the path of a result of present. That of a deletion follows the later moves of its directory.
func (r *renames) presentName(at ref) string {
	name, seen := at.path, make(map[string]bool)
	for s := r.state(at); s.carriedTo != "" && !seen[s.carriedTo]; s, _ = r.of(name).last() {
		name = s.carriedTo
		seen[name] = true
	}
	return name
}

// presentVersionAt is versionAt, with the wish moved to the present name of its file.
func (c *chooser) presentVersionAt(path string, at time.Time) (w restoreTarget, ok bool) {
	if w, ok = c.versionAt(path, at); !ok {
		return w, false
	}
	if name := c.followedName(w, at); name != path {
		w.path = name
		ok = !c.isBack(w)
	}
	return w, ok && !(w.kind == merkle.Dir && c.onDisk(w.path) == merkle.Dir)
}

// followedName returns where a wish for a time is to be restored. It keeps its path if the user has named that file, if
// the path is in use again, or if the file has left the directory that is being restored. It also does if the file has
// got another extension, as from a program that encrypts files: the old content would not open under that name.
func (c *chooser) followedName(w restoreTarget, at time.Time) string {
	then := ref{w.path, c.past.of(w.path).at(at)}
	if isFile := w.kind != merkle.Dir; isFile && (w.path == c.top || w.movedTo != "") || c.onDisk(w.path) != 0 {
		return w.path
	}
	now := c.past.present(then)
	name := c.past.presentName(now)
	if name == w.path || c.past.existed(name, at) || !folder.Below(c.top)(name) && c.onDisk(c.top) != 0 {
		return w.path
	}
	if w.kind == merkle.File && filepath.Ext(name) != filepath.Ext(w.path) {
		return w.path
	}
	oldDir, newDir := withoutCommonEnd(w.path, name)
	exists := c.past.state(now).live() && c.onDisk(name) != 0
	dirIsRenamed := c.onDisk(name) == 0 && c.onDisk(oldDir) == 0 && c.onDisk(newDir) == merkle.Dir
	if exists || dirIsRenamed {
		return name
	}
	return w.path
}

// existed reports whether the audit has something at a path at a time.
func (p *replayedLog) existed(path string, at time.Time) bool {
	states := p.of(path)
	i := states.at(at)
	return i >= 0 && states[i].live()
}

// withoutCommonEnd returns the parts of two different paths that a rename has changed.
func withoutCommonEnd(a, b string) (string, string) {
	for {
		dirA, nameA := merkle.SplitPath(a)
		dirB, nameB := merkle.SplitPath(b)
		if nameA != nameB || dirA == "" || dirB == "" {
			return a, b
		}
		a, b = dirA, dirB
	}
}
