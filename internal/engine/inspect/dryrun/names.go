package dryrun

import (
	"cmp"
	"strings"

	"resonate/internal/folder/ignore"
	"resonate/merkle"
)

// This file has the names that a folder leaves out: those that its rules ignore, and those that its disk refuses.

// matcher returns the rules of s, where text returns the content of a rule file.
func (s *side) matcher(text func(*row) []byte) *ignore.Matcher {
	own, _ := ignore.Read("", s.Node.Patterns) // what is no valid text ignores everything
	return ignore.New(own, func(dir string) (rules *ignore.File) {
		if r := s.byPath[merkle.Join(dir, ignore.Name)]; r != nil {
			rules, _ = ignore.Read(r.path, text(r))
		}
		return rules
	})
}

// ignores reports whether s ignores or leaves out a path if it has the kind of e. If e is not live, the kind is the one
// that s has.
func (s *side) ignores(r *row, e *merkle.Entry) bool {
	me := &r.at[s.index]
	dir := isDir(cmp.Or(attributesOf(e), me.Found, attributesOf(me.Entry)))
	return me.reserved || s.rules.Ignored(r.path, dir) || s.leavesOut(r, dir)
}

// refuses reports whether the disk of s is known to refuse the name of a path, or of a directory above it.
func (s *side) refuses(r *row) bool {
	return r != nil && (r.at[s.index].Refused || r.at[s.index].refused || s.refuses(r.parent))
}

// takeName notes that a path is on the disk of s. It returns false if the disk has it under another spelling.
func (s *side) takeName(path string) bool {
	if !s.Node.Folds {
		return true
	}
	folded := strings.ToLower(path)
	s.names[folded] = cmp.Or(s.names[folded], path)
	return s.names[folded] == path
}

// findClashes takes the new paths off a disk that has their names in another case.
func (p *pass) findClashes(s *side) {
	for _, r := range p.rows {
		if me := &r.at[s.index]; me.Found != nil && me.after != nil {
			s.takeName(r.path)
		}
	}
	for _, r := range p.rows {
		if me := &r.at[s.index]; me.Found == nil && me.after != nil && (s.refuses(r.parent) || !s.takeName(r.path)) {
			me.after, me.refused = nil, true
		}
	}
}
