package folder

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"resonate/internal/control"
	"resonate/internal/folder/ignore"
	"resonate/merkle"
	"resonate/pkg/text/textfile"
)

// A rule file that is no valid text is *invalid*. Its last known rules are not enough, because the line that has made
// it invalid is usually a new pattern. So everything in its directory is ignored until it is repaired. If this
// machine's own patterns are invalid, that holds for the whole folder.

// UnusableRules begins the cause of each problem of a rule file that cannot be used.
const UnusableRules = "its rules cannot be used: "

// errKeptInvalid means that a rule file has vanished, and that an earlier release has stored invalid rules for it.
var errKeptInvalid = errors.New("it is missing, and its last known patterns are not valid UTF-8")

// An invalidFile describes a rule file from when it is found invalid until refresh finds it usable or gone.
type invalidFile struct {
	err      error // nil: it is unusable for another cause now
	madeHere bool  // a user of this machine has written an invalid version, and may rely on its patterns
}

func isInvalid(err error) bool {
	return errors.Is(err, errKeptInvalid) || errors.As(err, new(*textfile.Error))
}

// invalidRemedy returns what the user can do about an invalid rule file.
func invalidRemedy(err error) string {
	const meanwhile = "; until then, nothing in its directory is synced"
	if errors.Is(err, errKeptInvalid) {
		return "write it again in UTF-8; or, to send what it has ignored, give its path to resonate ignore remove" + meanwhile
	}
	return "save it in UTF-8 on the machine that wrote it, and check its lines" + meanwhile
}

// markUnread records that everything in dir is ignored. cause is nil unless its rule file is invalid.
func (s *ruleFiles) markUnread(dir string, cause error) {
	s.unread[dir], s.invalid[dir] = true, invalidFile{cause, s.invalid[dir].madeHere}
	delete(s.missing, dir)
	if info, err := s.root.Lstat(cmp.Or(dir, ".")); err == nil {
		s.blocked[info.Inode] = true
	}
}

// unblock reports whether markUnread was called for a directory, under any name, since the last call.
func (s *ruleFiles) unblock(dir string) bool {
	if len(s.blocked) == 0 {
		return false
	}
	info, _ := s.root.Lstat(cmp.Or(dir, ".")) // no inode has the number 0
	defer delete(s.blocked, info.Inode)
	return s.blocked[info.Inode]
}

// invalidIn returns the error of the invalid rule file that has everything in dir ignored, or nil.
func (s *ruleFiles) invalidIn(dir string) error {
	if !s.unread[dir] {
		return nil
	}
	return s.invalid[dir].err
}

// isUnreadable reports whether all in dir is ignored for another cause than an invalid file, so that any usable version
// applies at once. An invalid file is repaired in an editor, whose unfinished save must not release anything.
func (s *ruleFiles) isUnreadable(dir string) bool { return s.unread[dir] && s.invalidIn(dir) == nil }

// noteAuthor records whether the invalid rule file of dir was written on this machine.
func (s *ruleFiles) noteAuthor(dir string, c change) {
	path := merkle.Join(dir, s.name)
	if f := s.invalid[dir]; f.err != nil && c.written == "" && (c.isLocal(path) || c.known.IsMadeHere(path)) {
		f.madeHere = true
		s.invalid[dir] = f
	}
}

// endInvalid is called when the usable rules of dir are in effect. If a peer has deleted an invalid file, or replaced
// one of this machine, it may have dropped a pattern that nobody could read. So the paths that were never synced stay
// ignored.
func (s *ruleFiles) endInvalid(dir string, deleted bool, c change) {
	if f := s.invalid[dir]; c.written != "" && (f.madeHere || deleted && f.err != nil) {
		s.walk(dir, func(path string, isDir bool) bool {
			_, name := merkle.SplitPath(path)
			if c.note(path, isDir) || isVersionOf(s.name, name) {
				return false
			}
			return c.known.WasSynced(path) || c.keep(path) && isDir
		})
	}
	delete(s.invalid, dir)
}

// UnreadWithin reports whether a path is ignored only because of an unusable rule file below top. A rename of top takes
// that file along, and sends no content, so it need not wait for the repair.
func (s *Rules) UnreadWithin(top, path string) bool {
	rule, ignored := s.Match(path, true)
	return ignored && rule.Source != top && Below(top)(rule.Source) && s.IsUnreadFile(rule.Source)
}

// keepUnsyncedBeside keeps ignored what was never synced beside the unusable rule files below top, before a peer
// renames that. Those files hide which patterns from outside would cease to match. The caller holds the mutex.
func (s *Rules) keepUnsyncedBeside(top string, synced func(path string) bool) {
	s.walk(top, func(path string, isDir bool) bool {
		by, ignored := s.match(path, isDir)
		if kind, dir := s.kindOf(by.Source); !ignored || kind == nil || !kind.unread[dir] {
			return !ignored
		}
		if synced(path) {
			return true
		}
		s.seen.note(path, isDir, true)
		s.kept = true
		return false
	})
}

// isOwnInvalid reports whether a rule stands in for this machine's invalid patterns.
func (s *Rules) isOwnInvalid(by ignore.Rule) bool { return s.ownErr != nil && by.Source == s.path }

// OwnProblem returns the file of this machine's own patterns. If that is invalid, it also returns a cause and a remedy
// for the user.
func (s *Rules) OwnProblem() (file, cause, remedy string) {
	if s.ownErr == nil {
		return s.path, "", ""
	}
	return s.path, UnusableRules + s.ownErr.Error(),
		"save it in UTF-8, check its lines, and start the folder again; until then, nothing is synced"
}

// OwnError returns OwnProblem as an error, or nil.
func (s *Rules) OwnError() error {
	if file, cause, remedy := s.OwnProblem(); cause != "" {
		return fmt.Errorf("%s: %s; %s", file, cause, remedy)
	}
	return nil
}

// InvalidFor returns the problem of the invalid rule file because of which a path is ignored, or nil.
func (s *Rules) InvalidFor(path string, isDir bool) *control.Problem {
	s.mu.Lock()
	defer s.mu.Unlock()
	by, ignored := s.match(path, isDir)
	p := &control.Problem{Path: by.Source}
	switch kind, dir := s.kindOf(by.Source); {
	case ignored && s.isOwnInvalid(by):
		_, p.Cause, p.Remedy = s.OwnProblem()
	case ignored && kind != nil && kind.invalidIn(dir) != nil:
		p.Cause, p.Remedy = RulesProblem(kind.invalidIn(dir))
	default:
		return nil
	}
	return p
}

// maxSearchedPaths is how many paths FindInvalid visits, the shallowest first. A command waits for it.
const maxSearchedPaths = 20_000

// FindInvalid searches a folder that is not being scanned for invalid rule files, and returns their problems.
func (s *Rules) FindInvalid() (problems []control.Problem) {
	s.mu.Lock()
	defer s.mu.Unlock()
	visited := 0
	s.walk("", func(path string, isDir bool) bool {
		visited++
		return visited <= maxSearchedPaths && !s.ignored(path, isDir)
	})
	for _, kind := range s.kinds() {
		for dir := range kind.invalid {
			if err := kind.invalidIn(dir); err != nil {
				cause, remedy := RulesProblem(err)
				problems = append(problems, control.Problem{Path: merkle.Join(dir, kind.name), Cause: cause, Remedy: remedy})
			}
		}
	}
	slices.SortFunc(problems, func(a, b control.Problem) int { return strings.Compare(a.Path, b.Path) })
	return problems
}
