package dryrun

import (
	"cmp"
	"slices"
	"strings"

	"resonate/internal/folder/ignore"
	"resonate/merkle"
)

// This file has the names that a folder leaves out: those that its rules ignore, and those that its disk refuses.

// rulesIn returns the ignore rules that s has in a directory now, or had before the pass.
func (p *pass) rulesIn(s *side, dir string, before bool) *ignore.File {
	r := p.byPath[merkle.Join(dir, ignore.Name)]
	if r == nil {
		return nil
	}
	text := r.at[s.index].Rules
	if before {
		text = r.at[s.index].oldRules
	}
	rules, _ := ignore.Read(r.path, text) // what is no valid text ignores everything
	return rules
}

// setRules notes the new text of a path, if that is a file of ignore rules. The rules of a deleted one stay if they
// alone ignore something on the disk, as in folder.Rules.
func (p *pass) setRules(r *row, s *side, text []byte, deleted bool) {
	dir, name := merkle.SplitPath(r.path)
	if name != ignore.Name {
		return
	}
	use := func(text []byte) {
		r.at[s.index].Rules = text
		s.rules.Forget(dir)
	}
	if !deleted {
		use(text)
		return
	}
	var private []*row
	for _, other := range p.rows {
		if me := &other.at[s.index]; me.Ignored && me.Found != nil && s.ignores(other, nil) {
			private = append(private, other)
		}
	}
	last := r.at[s.index].Rules
	use(nil)
	if slices.ContainsFunc(private, func(other *row) bool { return !s.ignores(other, nil) }) {
		use(last)
	}
}

// findReserved marks the paths that are ignored for a reason that only their node knows, such as a mount.
func (p *pass) findReserved() {
	for _, r := range p.rows {
		for _, s := range p.sides {
			me := &r.at[s.index]
			me.reserved = r.parent != nil && r.parent.at[s.index].reserved || me.Ignored && !s.ignores(r, nil)
		}
	}
}

// ignores reports whether s ignores or leaves out a path if it has the kind of e. If e is not live, the kind is the one
// that s has.
func (s *side) ignores(r *row, e *merkle.Entry) bool {
	me := &r.at[s.index]
	dir := isDir(cmp.Or(attributesOf(e), me.Found, attributesOf(me.Entry)))
	return me.reserved || s.rules.Ignored(r.path, dir) || s.leavesOut(r, dir)
}

// racesWithRules reports whether e, which s ignores, may still be applied: the rules that ignore it come in the same
// pass. Those of a new directory are applied before its files.
func (s *side) racesWithRules(r *row, e *merkle.Entry) bool {
	me := &r.at[s.index]
	dir := isDir(cmp.Or(attributesOf(e), me.Found))
	rule, ignored := s.rules.Match(r.path, dir)
	if !ignored || s.leavesOut(r, dir) {
		return false
	}
	home := r
	for home != nil && merkle.Join(home.path, ignore.Name) != rule.Source {
		home = home.parent
	}
	inNewDir := home != nil && home.at[s.index].before == nil
	return !me.reserved && !inNewDir && !alike(me.Found, attributesOf(e)) && !s.first.Ignored(r.path, dir)
}

// unignore handles a path that new rules no longer ignore. The scan has neither read nor listed it.
func (p *pass) unignore(r *row, s *side) {
	me, other := &r.at[s.index], &r.at[s.peer.index]
	switch {
	case r.parent != nil && r.parent.at[s.index].Ignored:
	case me.Found == nil:
		me.Ignored, me.Lacking = false, me.Entry.Live()
	case me.Entry.Live() || other.Entry.Live() || other.Found != nil:
		r.unknown = "new ignore rules no longer ignore it, but it is synced only if it was before, and has not changed"
	default: // it stays ignored, as in folder.Rules
		me.reserved = true
	}
}

// refuses reports whether the disk of s is known to refuse the name of a path, or of a directory above it.
func (s *side) refuses(r *row) bool {
	return r != nil && (r.at[s.index].Refused || s.refuses(r.parent))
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
	if !s.Node.Folds {
		return
	}
	for _, r := range p.rows {
		if me := &r.at[s.index]; me.before != nil && me.Found != nil {
			s.takeName(r.path)
		}
	}
	for _, r := range p.rows {
		if me := &r.at[s.index]; me.before == nil && me.Found != nil && (s.refuses(r.parent) || !s.takeName(r.path)) {
			me.Found, me.Refused = nil, true
		}
	}
}
