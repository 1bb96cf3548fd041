package folder

import (
	"slices"
	"strings"

	"resonate/internal/folder/statefile"
)

// A stateList is a file of unordered lines in the state directory. The mutex of Rules guards it.
type stateList struct {
	file    *statefile.File
	unsaved bool
	saving  bool
}

// due reports whether the list has changed, and is not being written.
func (l *stateList) due() bool { return l.unsaved && !l.saving }

// saveList writes a list if that is due. It does not hold the mutex during the write.
func (s *Rules) saveList(l *stateList, lines func() []string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !l.due() {
		return nil
	}
	all := lines()
	l.unsaved, l.saving = false, true
	s.mu.Unlock()
	slices.Sort(all)
	err := l.file.Write(s.state, []byte(strings.Join(all, "")))
	s.mu.Lock()
	l.unsaved, l.saving = l.unsaved || err != nil, false
	return err
}
