package joining

import (
	"slices"
	"strings"

	"resonate/internal/engine/state/pathview"
	"resonate/internal/folder/ignore"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A joining node must not reveal a file that the folder's rules ignore, or lose one to a peer's version. So this file
// makes it wait for the folder's rule files. Until the paths are sorted, its answers to comparisons leave out its own
// entries, and a version that would displace one of them waits. The entries that the rules ignore are then withdrawn,
// as if they had been ignored from the start. joining.go describes the whole.

// isRuleFile reports whether a path may contain ignore rules. A conflict copy of an ignore file does.
func isRuleFile(path string) bool {
	_, name := merkle.SplitPath(path)
	return strings.HasPrefix(name, ignore.Name) || strings.HasPrefix(name, ignore.GitName)
}

func ruleFilesIn(paths []string) []string {
	return slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return !isRuleFile(path) })
}

// awaitsRules reports whether a rule file that the comparison has found is still to be applied. The comparison finds
// all rule files in the directories in which this node has files.
func (s *State) awaitsRules() bool {
	d := s.first
	for len(d.rules) > 0 && !s.awaits(d.rules[0]) {
		d.rules = d.rules[1:]
	}
	return len(d.rules) > 0
}

func (s *State) awaits(ruleFile string) bool {
	e := s.c.Tree.Get(ruleFile)
	if s.answered[ruleFile] || e.IsDir() { // a directory gives way only after the rules are applied
		return false
	}
	isApplied := e != nil && !s.isOwn(e)
	isAnnounced := s.announced[ruleFile] && s.c.Host.IsConnected(s.source) // it may be one that this node does not take
	return s.c.Host.Paths().Flags(ruleFile).Any(pathview.Incoming) || !isApplied && !isAnnounced
}

// Displaces reports whether a peer's version would displace or change something of this node, or would take its
// date. A rule file that the join waits for does not count.
func (s *State) Displaces(path string, theirs *merkle.Entry) bool {
	mine := s.c.Tree.Get(path)
	if !mine.Live() || !s.isOwn(mine) || s.c.Yields && isRuleFile(path) {
		return false
	}
	return !(mine.IsDir() && theirs.IsDir()) && !merkle.SameContent(mine, theirs) || reconcile.TakesDate(theirs, mine)
}
