package reconcile

import (
	"slices"
	"strings"

	"resonate/merkle"
	"resonate/pkg/appfiles/gitrepo"
)

// desktopFiles are what Finder and Explorer write into the directories that they show, on each machine by itself.
var desktopFiles = []string{".DS_Store", "Thumbs.db", "desktop.ini"}

// IsDesktopFile reports whether path names such a file. It is synced like any other, but is never merged, and the loser
// of a conflict goes to the history. Merge stays as it is, so a node of an earlier release still converges: it makes
// its copy, which all nodes then get.
func IsDesktopFile(path string) bool {
	_, name := merkle.SplitPath(path)
	return slices.ContainsFunc(desktopFiles, func(d string) bool { return strings.EqualFold(d, name) })
}

// desktopNeedsNoCopy reports whether two conflicting versions of a path are both such files.
func desktopNeedsNoCopy(path string, a, b *merkle.Entry) bool {
	return a.Kind == merkle.File && b.Kind == merkle.File && IsDesktopFile(path)
}

// IsByProduct reports whether e is a file that programs write when a user only looks at its directory, and that is of
// no use without the other files there: a desktop file, or git's index. It does not keep a deleted directory alive.
func IsByProduct(path string, e *merkle.Entry) bool {
	return e.Kind == merkle.File && (IsDesktopFile(path) || gitrepo.RoleOf(path) == gitrepo.Index)
}
