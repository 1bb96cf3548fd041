package folder

import (
	"fmt"
	"maps"
	"slices"

	"resonate/internal/control"
	"resonate/internal/folder/ignore"
	"resonate/merkle"
)

// MaxDepth is the most names that a synced path has. Each operation resolves its path from the folder's root, so a
// chain of directories costs at least the square of its length. Only a runaway program makes one that is this deep.
//
// A deeper path is ignored, by a rule that cannot be overridden. So it is neither sent nor deleted, and a version that
// an earlier release has synced stays in the tree and on the disks.
const MaxDepth = 512

// depthRule ignores the paths that have more than MaxDepth names.
var depthRule = ignore.Rule{Source: "resonate's limits", Pattern: fmt.Sprintf("at most %d levels", MaxDepth)}

// The messages about a directory at MaxDepth that is not empty.
var (
	TooDeepCause  = fmt.Sprintf("paths more than %d levels deep are not synced", MaxDepth)
	TooDeepRemedy = "move the directory higher up, or ignore a directory above it"
)

// cutAtDepth returns the first MaxDepth+1 names of a path, and whether it has that many.
func cutAtDepth(path string) (top string, tooDeep bool) {
	if len(path) <= 2*MaxDepth {
		return path, false
	}
	slashes := 0
	for i := range len(path) {
		if path[i] != '/' {
			continue
		}
		if slashes++; slashes > MaxDepth {
			return path[:i], true
		}
	}
	return path, slashes == MaxDepth
}

// match asks the matcher about a path. One that is too deep costs no more than one at the limit. The caller holds the
// mutex.
func (s *Rules) match(path string, isDir bool) (ignore.Rule, bool) {
	top, _ := cutAtDepth(path)
	return s.matcher.Match(top, isDir || top != path)
}

// reserved returns the rule for a path that no pattern can include, or nil. The caller holds the mutex.
func (s *Rules) reserved(path, name string) *ignore.Rule {
	if isDriveDir(path) {
		return &driveRule
	}
	if r := s.bins.rule(path); r != nil {
		return r
	}
	if _, tooDeep := cutAtDepth(path); !tooDeep {
		return s.ours.rule(path, name)
	}
	if dir, _ := merkle.SplitPath(path); len(s.deepest) < maxAsked {
		s.deepest[dir] = true
	}
	return &depthRule
}

// IsTooDeep reports whether a path is ignored because of its depth.
func (s *Rules) IsTooDeep(path string) bool {
	rule, _ := s.Match(path, true)
	return rule == depthRule
}

// TooDeep returns a problem for each directory at MaxDepth that has contents, on this disk or in the tree.
func (s *Rules) TooDeep(tree *merkle.Tree) (problems []control.Problem) {
	s.mu.Lock()
	dirs := slices.Sorted(maps.Keys(s.deepest))
	s.mu.Unlock()
	for _, dir := range dirs {
		entries, _ := s.root.ReadDir(dir) // it may be gone
		if (len(entries) > 0 || tree.Get(dir).Live() && tree.HasLive(dir)) && !s.Ignored(dir, true) {
			problems = append(problems, control.Problem{Path: dir, Cause: TooDeepCause, Remedy: TooDeepRemedy})
		}
	}
	return problems
}
