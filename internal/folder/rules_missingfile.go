package folder

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"resonate/internal/folder/ignore"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A file that was sent cannot be called back. So syncing must not take a pattern away from a file that a user has
// ignored: not by a conflict between two versions of a rule file, nor by renaming or replacing a directory.

// HoldsRules reports whether a name is that of a rule file, or of its conflict copy.
func HoldsRules(name string) bool { return isVersionOf(ignore.Name, name) }

// isVersionOf reports whether name is original, or the name of its conflict copy.
func isVersionOf(original, name string) bool {
	if !strings.HasPrefix(name, original) {
		return false
	}
	c, isCopy := reconcile.ParseCopy(name)
	return name == original || isCopy && c.Path == original
}

// withCopies returns the rules of a directory's rule file, and the patterns that only its conflict copies have. It
// fails if one of those is invalid.
func (s *ruleFiles) withCopies(dir string, file *ignore.File) (*ignore.File, error) {
	entries, _ := s.root.ReadDir(cmp.Or(dir, ".")) // a scan reports one that cannot be read
	for _, e := range entries {
		if e.Name == s.name || !isVersionOf(s.name, e.Name) {
			continue
		}
		path := merkle.Join(dir, e.Name)
		if f, err := s.root.Open(path); err == nil {
			text, _ := io.ReadAll(io.LimitReader(f, ignore.MaxSize))
			f.Close()
			lost, err := ignore.Read(path, text)
			if isInvalid(err) {
				return nil, fmt.Errorf("in its conflict copy %s, %w", e.Name, err)
			}
			file = file.Plus(lost)
		}
	}
	return file, nil
}

// Exposes reports whether renaming a directory would put something that is ignored now under a name that is not.
// synced reports the files that need no look. The caller must Forget the new name afterwards.
func (s *Rules) Exposes(from, to string, synced func(path string) bool) bool {
	if info, _ := s.root.Lstat(from); info.Kind != safefs.Dir {
		return false
	}
	s.mu.Lock()
	if s.hasPatterns(from) || s.hasPatterns(to) {
		stickyRules{s, noRecords{}}.noteAll(from)
		s.keepUnsyncedBeside(from, synced)
	}
	s.mu.Unlock()
	if !s.mayExcludeIn(from) { // all rules are further down, and move along
		return false
	}
	movesAlong := Below(from)
	return s.anyIgnored(from, synced, func(path string, isDir bool, by ignore.Rule) bool {
		return by != sharedMemoryRule && !movesAlong(by.Source) && !s.Ignored(to+path[len(from):], isDir)
	})
}

// InUse reports whether a rule file ignores something that is on the disk. synced is as for Exposes.
func (s *Rules) InUse(file string, synced func(path string) bool) bool {
	dir, _ := merkle.SplitPath(file)
	return s.anyIgnored(dir, synced, func(_ string, _ bool, by ignore.Rule) bool { return by.Source == file })
}

// anyIgnored reports whether match is true for one of the outermost ignored paths on the disk below top.
func (s *Rules) anyIgnored(top string, synced func(string) bool, match func(path string, isDir bool, by ignore.Rule) bool) bool {
	for dirs := []string{top}; len(dirs) > 0; dirs = dirs[1:] {
		entries, _ := s.root.ReadDir(dirs[0]) // a file has none
		for _, e := range entries {
			path := merkle.Join(dirs[0], e.Name)
			isDir := s.root.KindAt(path, e) == safefs.Dir
			if !isDir && synced(path) || s.Mounted(path) {
				continue
			}
			if rule, ignored := s.Match(path, isDir); ignored && match(path, isDir, rule) {
				return true
			} else if !ignored && isDir {
				dirs = append(dirs, path)
			}
		}
	}
	return false
}
