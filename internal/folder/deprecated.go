package folder

import (
	"os"

	"resonate/internal/control"
	"resonate/internal/folder/index"
	"resonate/merkle"
)

// A DiskTurn is the I/O priority that this process was started with.
//
// Deprecated: Use [IOPriority].
type DiskTurn = IOPriority

// UsualTurn returns the current I/O priority of the process.
//
// Deprecated: Use [CurrentIOPriority].
func UsualTurn() IOPriority { return CurrentIOPriority() }

// Dress sets an entry's metadata on a temporary file whose content is complete.
//
// Deprecated: Use [Folder.SetMetadata].
func (fo *Folder) Dress(f *os.File, e *merkle.Entry) (index.Disk, error) { return fo.SetMetadata(f, e) }

// Missing returns a note for each missing rule file whose patterns still apply.
//
// Deprecated: That is no problem. The notes of a status have it.
func (s *Rules) Missing(tree *merkle.Tree) (problems []control.Problem) {
	for _, n := range (innerRules{s}).Notes(tree) {
		if n.Cause == missingCause {
			problems = append(problems, control.Problem{Path: n.Path, Cause: n.Cause})
		}
	}
	return problems
}

// MissingRemedy returns a hint if the rules of a missing file ignore a path, and otherwise "".
//
// Deprecated: Such a path needs no remedy.
func (s *Rules) MissingRemedy(path string, isDir bool) string {
	if s.MovedRemedy(path, isDir) != "" || (innerRules{s}).WhyStays(path, isDir) == "" {
		return ""
	}
	return stayHelp
}

// MovedRemedy returns a hint if a path is ignored only because it was before, and otherwise "".
//
// Deprecated: Such a path needs no remedy.
func (s *Rules) MovedRemedy(path string, isDir bool) string {
	if by, _ := s.Match(path, isDir); by != stayRule {
		return ""
	}
	return stayHelp
}
