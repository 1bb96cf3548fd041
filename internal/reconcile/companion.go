package reconcile

import (
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// Accompanies reports whether a node has something that is incomplete without path: the original of a conflict copy,
// the database of a journal, or the repository of a git directory or work tree. It then downloads new versions of path,
// even in an unselected directory. In a work tree whose top is selected, the selection decides.
func Accompanies(path string, unselected func(path string, isDir bool) bool, has func(path string) bool) bool {
	if c, ok := ParseCopy(path); ok && has(c.Path) {
		return true
	}
	switch u := appfiles.Named(path); {
	case u.Kind == appfiles.Git && has(merkle.Join(u.Root, "HEAD")), u.Kind == appfiles.SQLite && has(u.Root):
		return true
	}
	for dir, _ := merkle.SplitPath(path); unselected(dir, true); dir, _ = merkle.SplitPath(dir) {
		if has(merkle.Join(dir, ".git/HEAD")) {
			return true
		}
	}
	return false
}
