package folder

import (
	"fmt"
	"maps"
	"slices"

	"resonate/internal/control"
	"resonate/internal/folder/ignore"
	"resonate/pkg/fs/safefs"
)

// Case counts in patterns, so that all machines ignore the same paths. Users of Windows and macOS may not expect that.

// noteSynced notes a path that no rule matches, if one would in another case. The caller holds the mutex.
func (s *Rules) noteSynced(path string, isDir bool) {
	if _, is := s.missedByCase(path, isDir); is && len(s.otherCase) < maxAsked {
		s.otherCase[path] = true
	}
}

// missedByCase returns the pattern that misses a synced path only by its letter case. The caller holds the mutex.
func (s *Rules) missedByCase(path string, isDir bool) (by ignore.Rule, ok bool) {
	if by, ok = s.matcher.OtherCase(path, isDir); ok || !s.usesGit {
		return by, ok
	}
	if by, ok = s.layer.OtherCase(path, isDir); ok {
		exact, _ := s.match(path, isDir)
		ok = exact == ignore.Rule{}
	}
	return by, ok
}

// OtherCase returns a warning for each pattern that misses a path on the disk only by its letter case.
func (s *Rules) OtherCase() (warnings []control.Problem) {
	s.mu.Lock()
	defer s.mu.Unlock()
	reported := make(map[ignore.Rule]bool)
	for _, path := range slices.Sorted(maps.Keys(s.otherCase)) {
		info, err := s.root.Lstat(path)
		by, is := s.missedByCase(path, info.Kind == safefs.Dir)
		if err != nil || !is {
			delete(s.otherCase, path)
		} else if !reported[by] {
			reported[by] = true
			warnings = append(warnings, control.Problem{
				Path:   path,
				Cause:  fmt.Sprintf("it is not ignored: the pattern %s (%s, line %d) has another letter case", by.Pattern, by.Source, by.Line),
				Remedy: "add the pattern in this spelling; put ! before it if the path should be synced",
			})
		}
	}
	return warnings
}
