package gitignore

import (
	"slices"
	"strings"

	"resonate/internal/folder/ignore"
	"resonate/merkle"
)

// patterns are the rule files that apply in a directory, the deepest last.
type patterns []*ruleFile

// A ruleFile matches a path by itself, whatever it says of the directories above that.
type ruleFile struct {
	dir     string
	matcher *ignore.Matcher
	asked   string
	spares  ignore.ExemptFunc // for the path that is asked about
}

// passable keeps a matcher from ignoring a directory on the way to the path in question.
var passable = ignore.Rule{Negated: true}

// with returns p and the rule file of dir, which may be nil.
func (p patterns) with(dir string, file *ignore.File) patterns {
	if file.Len() == 0 {
		return p
	}
	f := &ruleFile{dir: dir, matcher: ignore.New(file, func(string) *ignore.File { return nil })}
	f.matcher.Reserve(func(path, _ string) *ignore.Rule {
		if path == f.asked {
			return nil
		}
		return &passable
	})
	f.matcher.SetSpares(func(path string, by ignore.Rule, how ignore.Leniency) bool {
		return f.spares(merkle.Join(dir, path), by, how)
	})
	return append(slices.Clip(p), f)
}

// find returns the rule with the highest priority that matches a path, or nil.
func (p patterns) find(path string, isDir bool, spares ignore.ExemptFunc) *ignore.Rule {
	for _, f := range slices.Backward(p) {
		f.asked, f.spares = strings.TrimPrefix(path[len(f.dir):], "/"), spares
		if by, _ := f.matcher.Match(f.asked, isDir); by != (ignore.Rule{}) {
			return new(by)
		}
	}
	return nil
}
