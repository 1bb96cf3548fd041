package folder

import (
	"fmt"
	"slices"
	"strings"

	"resonate/pkg/fs/durable"
)

// A stateList is a file of unordered lines in the state directory. The mutex of Rules guards it.
type stateList struct {
	file    string
	unsaved bool
	saving  bool
}

// load passes each line to parse. The file need not exist.
func (l *stateList) load(parse func(line string) error) error {
	text, err := durable.ReadFile(l.file)
	if err != nil {
		return IgnoreMissing(err)
	}
	return l.parseLines(text, parse)
}

// parseLines passes each line of the file's text to parse.
func (l *stateList) parseLines(text []byte, parse func(line string) error) error {
	for line := range strings.Lines(string(text)) {
		if parse(line) != nil {
			return fmt.Errorf("%s has the invalid line %.200q: remove that line", l.file, line)
		}
	}
	return nil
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
	err := durable.ReplaceFile(l.file, []byte(strings.Join(all, "")))
	s.mu.Lock()
	l.unsaved, l.saving = l.unsaved || err != nil, false
	return err
}
