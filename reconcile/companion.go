package reconcile

import (
	"resonate/internal/unit"
	"resonate/merkle"
)

// Accompanies returns the file that is incomplete without the one at path, or "": the HEAD of its repository, the
// database of a journal, or the original of a conflict copy. A node that has that file downloads new versions of path,
// even in an unselected directory.
func Accompanies(path string) string {
	if c, ok := ParseCopy(path); ok {
		return c.Path
	}
	switch u, role := unit.Of(path, unit.ByName); {
	case u.Kind == unit.Git:
		return merkle.Join(u.Root, "HEAD")
	case role == unit.Journal:
		return u.Root
	}
	return ""
}
