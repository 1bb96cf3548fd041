package appfiles

import "resonate/pkg/appfiles/gitrepo"

// ReadWith returns the paths of the files that give the one at path its meaning, judging by names alone: the journals
// of a database, the database of a journal, and the packed refs that a loose ref overrides.
func ReadWith(path string) []string {
	switch u, role := Of(path, ByName); {
	case u.Kind == SQLite && role == Data:
		return Journals(path)
	case role == Journal:
		return []string{u.Root}
	case gitrepo.RoleOf(path) == gitrepo.Ref:
		return []string{u.Root + "/" + gitrepo.PackedRefsName}
	}
	return nil
}

// IsObject reports whether path is a git object or pack. A new one replaces nothing, and changes no branch.
func IsObject(path string) bool { return gitrepo.RoleOf(path) == gitrepo.Object }
