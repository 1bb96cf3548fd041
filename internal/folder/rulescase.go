package folder

import (
	"fmt"
	"maps"
	"slices"

	"resonate/internal/folder/ignore"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/text/quote"
)

// A pattern also ignores a name in another letter case. Users of Linux may not expect that, so such paths are named.

// spares is the ignore.ExemptFunc of all matchers. The caller holds the mutex.
func (s *Rules) spares(path string, by ignore.Rule, how ignore.Leniency) bool {
	if s.spareInstead != nil {
		return s.spareInstead(path, by, how)
	}
	if s.spared.covers(path, by) {
		return true
	}
	if how == ignore.OtherCase && len(s.otherCase) < maxAsked {
		s.otherCase[path] = true
	}
	return false
}

// ignoredByCase returns the pattern that ignores a path, if none would where letter case counts, and its directory is
// not ignored. The caller holds the mutex.
func (s *Rules) ignoredByCase(path string, isDir bool) (by ignore.Rule, ok bool) {
	by, ignored := s.match(path, isDir) // it also loads the directories above, with the real spares
	if !ignored || by == stayRule {
		return by, false
	}
	s.spareInstead = func(path string, by ignore.Rule, how ignore.Leniency) bool {
		return how == ignore.OtherCase || s.spared.covers(path, by)
	}
	defer func() { s.spareInstead = nil }()
	exact, ignored := s.match(path, isDir)
	dir, _ := merkle.SplitPath(path)
	return by, (!ignored || exact == stayRule) && (dir == "" || !s.matcher.Ignored(dir, true))
}

// caseNotes names the paths that are ignored only because letter case does not count. One that other machines have is a
// warning. The caller holds the mutex.
func (s *Rules) caseNotes(tree *merkle.Tree) (notes []RuleNote) {
	for _, path := range slices.Sorted(maps.Keys(s.otherCase)) {
		info, err := s.root.Lstat(path)
		e := tree.Get(path)
		by, is := s.ignoredByCase(path, info.Kind == safefs.Dir || err != nil && e.IsDir())
		if !is || err != nil && !e.Live() {
			delete(s.otherCase, path)
			continue
		}
		source := fmt.Sprintf("%s, line %d", by.Source, by.Line)
		if by.Source == s.path {
			source = "on this machine"
		}
		note := RuleNote{
			Path: path, Warn: e.Live(),
			Cause:  fmt.Sprintf("it is ignored by the pattern %s (%s), which has another letter case", by.Pattern, source),
			Remedy: toSend + "resonate ignore " + quote.ShellWord("!/"+patternFor(path)) + " -dir " + quote.ShellWord(s.root.Name()),
		}
		if kind, _ := s.kindOf(by.Source); kind == s.git {
			note.Remedy = "git ignores it too, because of core.ignoreCase; to send it to the other machines, track it with git add -f"
		}
		notes = append(notes, note)
	}
	return notes
}
