package folder

import (
	"cmp"
	"maps"
	"slices"

	"resonate/internal/control"
	"resonate/internal/folder/ignore"
	"resonate/internal/folder/ignore/worktree"
	"resonate/merkle"
)

// Below the line ignore.IncludeGit, and by default (rules_undecided.go), each .gitignore is read like a
// .resonateignore. Package gitignore applies them.

// sharedIn returns the rules of a directory's .resonateignore, or nil. The caller holds the mutex.
func (s *Rules) sharedIn(dir string) *ignore.File {
	s.matcher.HasRules(dir) // loads them
	return s.shared.files[dir]
}

// fallback returns the rule for a path that resonate's patterns do not ignore, or nil. The caller holds the mutex.
func (s *Rules) fallback(path string, isDir bool) *ignore.Rule {
	if !s.usesGit {
		return nil
	}
	return s.layer.Rule(path, isDir)
}

// hasPatterns reports whether any pattern applies in a directory, or that is ignored. The caller holds the mutex.
func (s *Rules) hasPatterns(dir string) bool {
	return s.matcher.HasRules(dir) || s.usesGit && s.layer.HasPatterns(dir)
}

// includesGit reports whether .gitignore files count in a directory. The caller holds the mutex.
func (s *Rules) includesGit(dir string) bool {
	s.matcher.HasRules(dir) // loads the rule files, which may set usesGit
	return s.usesGit && s.layer.Includes(dir)
}

// ChoseGit reports whether .gitignore files count in a directory because a user has said so, and not by default.
func (s *Rules) ChoseGit(dir string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.usesGit && s.matcher.HasRules(dir) && s.layer.Chosen(dir)
}

// DependOn reports whether a path affects the rules, and returns the directory to refresh when it has changed.
func (s *Rules) DependOn(path string) (dir string, ok bool) {
	dir, name := merkle.SplitPath(path)
	if rulesDependOn(name) {
		return dir, true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case isVersionOf(ignore.GitName, name):
		return dir, s.includesGit(dir)
	case s.usesGit:
		return s.layer.TopFor(path)
	}
	return "", false
}

// Refresh reads the rule file of that name in dir again, and with ignore.GitName also what git tracks there. It reports
// whether the rules have changed. If the file cannot be read, the known rules stay. With ErrUnsettled they stay too,
// and the file's new patterns are added. written is the file that resonate itself has just replaced or removed, or "".
func (s *Rules) Refresh(dir, name, written string, known RuleRecords) (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ownErr != nil { // nothing shows what a rule file protects
		return false, nil
	}
	c := change{stickyRules{s, known}, written}
	if name == ignore.Name {
		return s.shared.refresh(dir, c)
	}
	return s.refreshGit(dir, c)
}

func (s *Rules) refreshGit(dir string, c change) (changed bool, err error) {
	if s.includesGit(dir) {
		changed, err = s.git.refresh(dir, c)
	}
	if !s.usesGit {
		return changed, err
	}
	differs, news := s.layer.Refresh(dir, s.isRecorded)
	if !differs {
		return changed, err
	}
	index, _ := worktree.IndexOf(s.root, dir)
	local := c.isLocal(cmp.Or(index, dir))
	if index == "" { // it is not synced
		local = c.written == ""
	}
	if !local {
		c.noteAll(dir)
	}
	for _, file := range news.Sparse {
		home, _ := merkle.SplitPath(file)
		_, _ = s.git.refresh(home, change{c.stickyRules, cmp.Or(c.written, index)}) // a scan of that directory reports an error
	}
	s.reload(dir)
	c.followIndex(news, local, c.written != "" || !c.known.IsMadeHere(index))
	c.settle(dir)
	return true, err
}

// FollowLink says whether the .git of dir may lead out of the folder, if it is a link. Call Refresh afterwards.
func (s *Rules) FollowLink(dir string, may bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.usesGit {
		s.trees.FollowLink(dir, may && s.includesGit(dir))
	}
}

// gitWarnings returns a warning for each index and left-out .gitignore that cannot be read.
func (s *Rules) gitWarnings() (warnings []control.Problem) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, index := range s.trees.Unreadable() {
		warnings = append(warnings, control.Problem{
			Path:   index,
			Cause:  "git's index cannot be read, so tracked files that match a pattern may be left out",
			Remedy: "check it with git status; it must be readable, and at most 256 MiB",
		})
	}
	for _, dir := range slices.Sorted(maps.Keys(s.git.unread)) {
		if file := merkle.Join(dir, s.git.name); s.git.isSparse(dir) && !s.seen.exists(file) {
			warnings = append(warnings, control.Problem{
				Path:   file,
				Cause:  "its rules cannot be read: " + errSparse.Error(),
				Remedy: "add it with git sparse-checkout add; until then, only tracked files in its directory are synced",
			})
		}
	}
	return warnings
}

// Unindexed reports whether only a .gitignore ignores a path, and no synced index says whether git tracks it.
func (s *Rules) Unindexed(path string, isDir bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isIgnoredByGit(path, isDir) {
		return false
	}
	for dir := path; dir != ""; {
		dir, _ = merkle.SplitPath(dir)
		if index, isTop := worktree.IndexOf(s.root, dir); isTop {
			return index == "" || s.matcher.Ignored(index, false)
		}
	}
	return true
}

// isIgnoredByGit reports whether only the pattern of a .gitignore ignores a path. The caller holds the mutex.
func (s *Rules) isIgnoredByGit(path string, isDir bool) bool {
	if !s.usesGit || s.mountAbove(path) {
		return false
	}
	by, ignored := s.match(path, isDir)
	if kind, dir := s.kindOf(by.Source); !ignored || kind != s.git || kind.unread[dir] {
		return false
	}
	return !s.matcher.WithFiles(func(dir string) *ignore.File { return s.shared.files[dir] }).Ignored(path, isDir)
}

// IsUnreadFile reports whether a rule file could never be read, so that everything beside it is ignored.
func (s *Rules) IsUnreadFile(file string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	kind, dir := s.kindOf(file)
	return kind != nil && kind.unread[dir]
}

// Untracked reports whether a path is ignored only because git has ceased to track it.
func (s *Rules) Untracked(path string, isDir bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isIgnoredByGit(path, isDir) && s.layer.Dropped(path)
}
