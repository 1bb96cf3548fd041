package appfiles

import "resonate/pkg/appfiles/gitrepo"

// This file says which files are of use only together: those of a git directory, and an SQLite database with its
// journals.

// A Kind is the program whose files make up a unit.
type Kind uint8

// The kinds.
const (
	None Kind = iota // of the zero Unit
	Git
	SQLite
)

// A Unit is a repository or a database. It is the zero value for a file that belongs to neither.
type Unit struct {
	Root string // the git directory, or the database. A repository's work tree is not part of the unit
	Kind Kind
}

// A Role says how a file depends on the others of its unit.
type Role uint8

// The roles.
const (
	Other   Role = iota // independent of the data: git's configuration, hooks and lock files, SQLite's shared memory
	Data                // a git object or pack, or a database
	Pointer             // may name git objects: a ref, a reflog, the index, a cache, the state of a command
	Journal             // a rollback journal or a write-ahead log
)

// Of returns the unit of the file at path, and its role there. The path alone shows whether it is in a git directory.
// Otherwise isDatabase is asked about the one file that could be the database: see IsDatabase and ByName.
func Of(path string, isDatabase func(path string) bool) (Unit, Role) {
	if u, role := InRepository(path); u.Kind == Git {
		return u, role
	}
	if database, role := splitSuffix(path); isDatabase(database) {
		return Unit{database, SQLite}, role
	}
	return Unit{}, Other
}

// InRepository is Of for callers that are not concerned with databases.
func InRepository(path string) (Unit, Role) {
	f, ok := gitrepo.Locate(path)
	if !ok {
		return Unit{}, Other
	}
	u := Unit{f.Dir, Git}
	switch {
	case f.IsData():
		return u, Data
	case f.MayNameData():
		return u, Pointer
	}
	return u, Other
}

// Contains reports whether the file at path belongs to u. A submodule is a unit of its own.
func (u Unit) Contains(path string) bool { return Named(path) == u }

// Refs returns where a repository has its refs: the directory of the loose ones, and the file of the others.
func (u Unit) Refs() (loose, packed string) {
	return u.Root + "/" + gitrepo.RefsName, u.Root + "/" + gitrepo.PackedRefsName
}
