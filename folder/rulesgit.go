package folder

import (
	"resonate/ignore"
	"resonate/internal/files/rulefiles"
	"resonate/merkle"
)

// Below the line rulefiles.IncludeGit, each .gitignore is read like a .resonateignore. Package gitignore applies them.

// In the state directory:
const (
	lastGitRulesFile = "gitignore-files" // as lastRulesFile
	exposedFile      = "git-exposed"     // as ignoredFile
	trackedDir       = "git-tracked"     // see worktree.Set
)

// innerRules implements rulefiles.Rules.
type innerRules struct{ *Rules }

func init() {
	rulefiles.Of = func(rules any) rulefiles.Rules { return innerRules{rules.(*Rules)} }
}

// sharedIn returns the rules of a directory's .resonateignore, or nil. The caller holds the mutex.
func (s *Rules) sharedIn(dir string) *ignore.File {
	s.matcher.HasRules(dir) // loads them
	return s.shared.files[dir]
}

// fallback returns the rule for a path that resonate's patterns do not ignore, or nil. The caller holds the mutex.
func (s *Rules) fallback(path string, isDir bool) *ignore.Rule {
	if s.usesGit {
		by := s.layer.Rule(path, isDir)
		if (by == nil || by.Negated) && s.exposed.rule(path, isDir) != nil {
			return &exposedRule
		}
		if by != nil {
			return by
		}
	}
	return s.seen.rule(path, isDir)
}

// includesGit is IncludesGit for a caller that holds the mutex.
func (s *Rules) includesGit(dir string) bool {
	return s.matcher.HasRules(dir) && s.usesGit && s.layer.Includes(dir)
}

func (s innerRules) IncludesGit(dir string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.usesGit && s.includesGit(dir)
}

func (s innerRules) DependOn(path string) (dir string, ok bool) {
	dir, name := merkle.SplitPath(path)
	if RulesDependOn(name) {
		return dir, true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case isVersionOf(rulefiles.GitName, name):
		return dir, s.includesGit(dir)
	case s.usesGit:
		return s.layer.TopFor(path)
	}
	return "", false
}

func (s innerRules) Refresh(dir string, complete bool) (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.refreshGit(dir, complete)
}

func (s *Rules) refreshGit(dir string, complete bool) (changed bool, err error) {
	if s.includesGit(dir) {
		changed, err = s.git.refresh(dir, complete)
	}
	if s.usesGit && s.layer.Refresh(dir) {
		s.reload(dir)
		return true, err
	}
	return changed, err
}

func (s innerRules) Unread(file string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	kind, dir := s.kindOf(file)
	return kind != nil && kind.unread[dir]
}

func (s innerRules) Untracked(path string, isDir bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.usesGit || s.mountAbove(path) {
		return false
	}
	by, ignored := s.match(path, isDir)
	kind, _ := s.kindOf(by.Source)
	return ignored && kind == s.git && s.layer.Dropped(path)
}
