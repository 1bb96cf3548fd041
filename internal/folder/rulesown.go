package folder

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"resonate/internal/control"
	"resonate/internal/folder/ignore"
	"resonate/internal/folder/statefile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// The machine's own patterns are a list, in which the later line wins.

// OwnPatterns returns the machine's own patterns, without comments and empty lines.
func (s *Rules) OwnPatterns() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []string
	for _, line := range s.own {
		if isPattern(line) {
			out = append(out, strings.TrimSuffix(line, "\r"))
		}
	}
	return out
}

// OwnLines is OwnPatterns with the comments and empty lines.
func (s *Rules) OwnLines() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	lines := make([]string, len(s.own))
	for i, line := range s.own {
		lines[i] = strings.TrimSuffix(line, "\r")
	}
	return lines
}

// CommentOwn replaces the comments and empty lines among the machine's own patterns by those in typed.
func (s *Rules) CommentOwn(typed []string) error {
	if slices.ContainsFunc(typed, func(line string) bool { return strings.ContainsAny(line, "\n\r\x00") }) {
		return fmt.Errorf("a comment has a line break or a NUL: %w", control.ErrBadArgument)
	}
	_, err := s.changeOwn(func(lines []string) ([]string, int) {
		next := commented(lines, typed)
		if slices.Equal(next, lines) {
			return lines, 0
		}
		return next, 1 // so that the copy in the folder follows
	})
	return err
}

// commented returns the patterns of lines, each after the comments that precede it in typed. Those of a pattern that
// lines lacks go to the next one.
func commented(lines, typed []string) (out []string) {
	has, before := positions(lines), map[string][]string{}
	var loose []string
	for _, line := range typed {
		if _, kept := has[line]; !isPattern(line) {
			loose = append(loose, line)
		} else if kept {
			before[line], loose = append(before[line], loose...), nil
		}
	}
	for _, line := range lines {
		if pattern := strings.TrimSuffix(line, "\r"); isPattern(line) {
			out = append(append(out, before[pattern]...), line)
			delete(before, pattern)
		}
	}
	return append(out, loose...)
}

// AddOwn adds patterns to the machine's own, with the effect of appending them in order. One that is there already
// moves to the end if that needs it. AddOwn returns how many were new, or now override a pattern that overrode them.
func (s *Rules) AddOwn(patterns []string) (int, error) {
	return s.changeOwn(func(lines []string) ([]string, int) { return appended(lines, patterns) })
}

// EnsureOwn adds those patterns that the machine's own lack, and returns how many. It moves none, so that it can be
// repeated at each start without undoing what the user has added since.
func (s *Rules) EnsureOwn(patterns []string) (int, error) {
	return s.changeOwn(func(lines []string) ([]string, int) { return ensured(lines, patterns) })
}

// assumeOwn is EnsureOwn without changing the file.
func (s *Rules) assumeOwn(patterns []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ownErr == nil {
		lines, _ := ensured(s.own, patterns)
		s.useOwn(lines)
	}
}

// RemoveOwn removes patterns from the machine's own, and returns how many were removed. Any other pattern that is the
// path of a missing rule file removes the rules that were kept of that file. The path of what has stayed ignored
// without a pattern, or of a directory above it, releases that. ignore.IncludeGit releases what has stayed since
// .gitignore files have ceased to count.
func (s *Rules) RemoveOwn(patterns []string) (int, error) {
	if err := s.OwnError(); err != nil {
		return 0, err
	}
	kept := s.removeKept(patterns)
	n, err := s.changeOwn(func(lines []string) ([]string, int) {
		left := without(lines, patterns)
		return left, len(lines) - len(left)
	})
	if kept > 0 && err == nil {
		err = s.Save()
	}
	return kept + n, err
}

// changeOwn replaces the file of the machine's own patterns, and then puts them into effect. change returns the new
// lines and the result, and leaves the old lines alone.
func (s *Rules) changeOwn(change func(lines []string) ([]string, int)) (n int, err error) {
	defer func() {
		if n > 0 { // the paths that it has ignored or released
			err = s.saveSeen()
			s.updateCopy()
		}
	}()
	s.mu.Lock()
	defer s.mu.Unlock()
	lines, n := change(s.own)
	if slices.Equal(lines, s.own) {
		return 0, nil
	}
	if err := s.OwnError(); err != nil {
		return 0, err
	}
	if i := slices.IndexFunc(lines, func(line string) bool { return !utf8.ValidString(line) }); i >= 0 {
		return 0, fmt.Errorf("invalid pattern %q: it is not valid UTF-8; write ? for each such byte: %w", lines[i], control.ErrBadArgument)
	}
	text := ownText(lines)
	if len(text) > ignore.MaxSize && !hasOnlyExceptions(without(lines, s.own)) {
		return 0, fmt.Errorf("%s would be %w", s.path, errTooLong)
	}
	if err := statefile.Ignore.Write(s.state, text); err != nil {
		return 0, err
	}
	added := without(lines, s.own)
	s.useOwn(lines)
	for _, pattern := range added { // the user may rename it before any scan
		if path := unescapePattern.Replace(strings.Trim(pattern, "/")); Allowed(path) == nil {
			s.noteOutermost(path)
		}
	}
	return n, nil
}

// unescapePattern turns a pattern without wildcards into its path.
var unescapePattern = strings.NewReplacer(`\\`, `\`, `\`, "")

// noteOutermost records a path if it is on the disk and ignored, and its directory is not. The caller holds the mutex.
func (s *Rules) noteOutermost(path string) {
	dir, _ := merkle.SplitPath(path)
	if info, err := s.root.Lstat(path); err == nil && (dir == "" || !s.ignored(dir, true)) {
		stickyRules{s, noRecords{}}.note(path, info.Kind == safefs.Dir)
	}
}

// useOwn puts lines into effect. The caller holds the mutex.
func (s *Rules) useOwn(lines []string) {
	paths := slices.DeleteFunc(s.seen.below(""), func(p *ignoredPath) bool { return !p.stays && s.isExposed(p) }) // by another cause
	before := ignore.Parse(s.path, ownText(s.own))
	own, _ := ignore.ParseText(s.path, ownText(lines)) // they include nothing
	s.own = lines
	s.matcher.SetOwn(own)
	s.releaseEdited(paths, "", before, own)
}

// hasOnlyExceptions reports whether all lines are like those of Upgrade, which must not fail for their number.
func hasOnlyExceptions(lines []string) bool {
	return !slices.ContainsFunc(lines, func(line string) bool { return !strings.HasPrefix(line, "!/") })
}

func ownText(lines []string) []byte {
	return []byte(strings.Join(slices.Concat(lines, []string{""}), "\n"))
}

func isPattern(line string) bool { return line != "" && line != "\r" && line[0] != '#' }

func isNegated(pattern string) bool { return strings.HasPrefix(pattern, "!") }

// positions returns the last index of each pattern in lines.
func positions(lines []string) map[string]int {
	at := make(map[string]int, len(lines))
	for i, line := range lines {
		at[strings.TrimSuffix(line, "\r")] = i
	}
	return at
}

// without returns a copy of lines that lacks the patterns.
func without(lines, patterns []string) []string {
	drop := positions(patterns)
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool {
		_, found := drop[strings.TrimSuffix(line, "\r")]
		return found
	})
}

// appended returns the lines and the result of AddOwn.
func appended(lines, patterns []string) (_ []string, changed int) {
	old, given := positions(lines), positions(patterns)
	var moved []string
	last := -1 // where the latest pattern that stays is
	for i, p := range patterns {
		if given[p] != i {
			continue // it is given again later
		}
		at, known := old[p]
		outranks := func(line string) bool { // p has to get behind this line, which follows it now
			j, isGiven := given[strings.TrimSuffix(line, "\r")]
			return isPattern(line) && isNegated(line) != isNegated(p) && (!isGiven || j < i)
		}
		if !known || slices.ContainsFunc(lines[at+1:], outranks) {
			changed++
		} else if len(moved) == 0 && at > last {
			last = at
			continue
		}
		moved = append(moved, p)
	}
	return append(without(lines, moved), moved...), changed
}

// ensured returns the lines and the result of EnsureOwn. A missing pattern goes before the next given one that is
// there, and otherwise to the end.
func ensured(lines, patterns []string) (_ []string, added int) {
	lines = slices.Clone(lines)
	before := len(lines)
	for _, p := range slices.Backward(patterns) {
		if at := slices.IndexFunc(lines, func(line string) bool { return strings.TrimSuffix(line, "\r") == p }); at >= 0 {
			before = min(before, at)
		} else {
			lines, added = slices.Insert(lines, before, p), added+1
		}
	}
	return lines, added
}

// HasOwn reports whether this machine has patterns of its own.
func (s *Rules) HasOwn() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.own) > 0
}
