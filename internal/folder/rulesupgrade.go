package folder

import (
	"strings"
	"unicode/utf8"

	"resonate/internal/folder/ignore"
	"resonate/internal/folder/ignore/gitignore"
	"resonate/internal/folder/statefile"
	"resonate/merkle"
)

// In earlier releases the rule files won over the machine's own patterns. An upgrade changes nothing for the paths on
// the disk: one that is synced gets an exception among the own patterns, and one that is ignored is kept.

// Upgrade must be called before the first scan. It does its work once for a folder of an earlier release, whose synced
// paths are in tree. See also rules_exempt.go.
func (s *Rules) Upgrade(tree *merkle.Tree, known RuleRecords) error {
	defer s.updateCopy()
	if s.ownErr != nil { // nothing is synced before a later start
		return nil
	}
	if err := s.putOwnFirst(tree, known); err != nil {
		return err
	}
	s.spareSynced(tree)
	return s.saveList(&s.spared.stateList, s.spared.lines)
}

func (s *Rules) putOwnFirst(tree *merkle.Tree, known RuleRecords) error {
	if statefile.IgnoreFirst.Exists(s.state) {
		return nil
	}
	if s.HasOwn() && tree.HasLive("") {
		if _, err := s.AddOwn(stickyRules{s, known}.exceptions()); err != nil {
			return err
		}
	}
	if err := s.saveSeen(); err != nil {
		return err
	}
	return statefile.IgnoreFirst.Write(s.state, nil)
}

// SparesNames reports whether Upgrade has kept names syncing that the rules ignored before it was called.
func (s *Rules) SparesNames() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.spared.areNew && len(s.spared.has) > 0
}

// exceptions returns a negated pattern for each synced path that only a rule file includes. It keeps the paths that
// only a rule file ignores. It takes the mutex.
func (s stickyRules) exceptions() (patterns []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.spareInstead = ignore.ExactCase // as in those releases
	defer func() { s.spareInstead = nil }()
	shared := s.matcher.WithFiles(s.shared.load)
	shared.SetOwn(nil)
	shared.SetFallback(gitignore.New(s.shared.load, s.git.load, s.trees, s.spares).Rule)
	var asked string
	own := s.matcher.WithFiles(func(string) *ignore.File { return nil })
	own.Reserve(func(path, _ string) *ignore.Rule { // so that it judges each path by itself
		if path == asked {
			return nil
		}
		return &ignore.Rule{Negated: true}
	})
	s.walk("", func(path string, isDir bool) bool {
		by, ignored := shared.Match(path, isDir)
		asked = path
		mine, ignoredHere := own.Match(path, isDir)
		switch synced := s.known.WasSynced(path); {
		case synced && ignoredHere && by.Negated && by.Line > 0:
			patterns = append(patterns, "!/"+patternFor(path))
			return true
		case !synced && ignored && mine.Negated:
			s.keep(path)
		}
		return !ignoredHere && (!ignored || mine.Negated)
	})
	return patterns
}

// patternFor returns a pattern for a path, with ? for each byte that a line of UTF-8 cannot have.
func patternFor(path string) string {
	var b strings.Builder
	for rest := escapePattern.Replace(path); rest != ""; {
		r, size := utf8.DecodeRuneInString(rest)
		if r == utf8.RuneError && size == 1 {
			r = '?'
		}
		b.WriteRune(r)
		rest = rest[size:]
	}
	return b.String()
}

var escapePattern = strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`, " ", `\ `, "\n", "?", "\r", "?")
