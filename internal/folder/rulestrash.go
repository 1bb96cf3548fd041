package folder

import (
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A file that is moved to a program's trash directory, which is synced, leaves its pattern behind. It stays ignored:
// see rules_sticky.go. For the trash of a desktop, see desktoptrash.go.

// NoteTrashed keeps a path in a trash directory ignored if hidden says that it was ignored before. hidden is asked
// once for a file, and only if the folder has patterns. known tells it that an ignored path had that name.
func (s *Rules) NoteTrashed(path string, hidden func(info safefs.Info, known bool) bool) {
	info, known, undecided := s.examineTrashed(path)
	if !undecided {
		return
	}
	hide := hidden(info, known) // it may ask the rules
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.trashed[path] = info.Inode; hide {
		s.seen.note(path, info.Kind == safefs.Dir, true)
		s.reload(path)
	}
}

// examineTrashed returns the arguments for NoteTrashed's question, if that is to be asked.
func (s *Rules) examineTrashed(path string) (info safefs.Info, known, undecided bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.matcher.HasRules("") && s.shared.last.Empty() && s.git.last.Empty() && len(s.seen.byName) == 0 {
		return info, false, false
	}
	info, err := s.root.Lstat(path)
	if inode, decided := s.trashed[path]; err != nil || decided && inode == info.Inode {
		return info, false, false
	}
	_, name := merkle.SplitPath(path)
	_, ignored := s.match(path, info.Kind == safefs.Dir)
	return info, s.seen.byName[name] != nil, !ignored
}
