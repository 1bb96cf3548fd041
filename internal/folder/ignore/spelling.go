package ignore

import (
	"strings"
	"unicode/utf8"
)

// This file handles patterns that look right to their author, and that git would not match.

// windowsRules returns a second rule for each line of a text that is written like a Windows path.
func windowsRules(source string, text []byte) (rules []rule) {
	for number, line := range patternLines(text) {
		if !strings.Contains(line, `\`) || !utf8.ValidString(line) {
			continue
		}
		pattern, negated := strings.CutPrefix(line, "!")
		converted := withSlashes(pattern)
		if r, ok := parseRule(converted); ok && converted != pattern {
			r.Rule = Rule{Source: source, Line: number, Pattern: line, Negated: negated}
			rules = append(rules, r)
		}
	}
	return rules
}

// withSlashes replaces the backslashes that separate names: those that escape nothing special, and that of "dir\*" in
// a pattern without slashes.
func withSlashes(pattern string) string {
	out, hasSlash := []byte(pattern), strings.Contains(pattern, "/")
	for i := 0; i < len(out); i++ {
		if out[i] != '\\' {
			continue
		}
		before, after := pattern[:i], pattern[i+1:]
		escapes := after != "" && strings.Contains(`\*?[]!# /`, after[:1])
		beforeWildcard := !hasSlash && strings.HasPrefix(after, "*") && before != "" && before != "*"
		if escapes && !beforeWildcard {
			i++
		} else {
			out[i] = '/'
		}
	}
	if strings.HasPrefix(pattern, `.\`) && out[1] == '/' {
		out = out[1:]
	}
	return string(out)
}

// lowerCase returns the rules of f for paths in lower case. It leaves out patterns with a set, such as "[A-Z]*", whose
// author has chosen the case.
func (f *File) lowerCase() *File {
	f.lowered.Do(func() {
		f.lower = new(File)
		for _, r := range f.rules {
			if lower, ok := parseRule(strings.ToLower(r.text)); ok && !strings.Contains(r.text, "[") {
				lower.Rule = r.Rule
				f.lower.rules = append(f.lower.rules, lower)
			}
		}
	})
	return f.lower
}

// OtherCase returns the rule that would ignore a path if case did not count, provided that no rule matches it as it is.
func (m *Matcher) OtherCase(path string, isDir bool) (by Rule, ok bool) {
	dir, name := split(path)
	lower := func(l list) *rule {
		if l.file.Len() == 0 {
			return nil
		}
		return l.file.lowerCase().find(strings.ToLower(path[l.skip:]), strings.ToLower(name), isDir)
	}
	r, lists := lower(list{file: m.own}), m.at(dir).lists
	for i := len(lists) - 1; i >= 0 && r == nil; i-- {
		r = lower(lists[i])
	}
	if r == nil {
		return Rule{}, false
	}
	exact, _ := m.Match(path, isDir)
	return r.Rule, !r.Negated && exact == Rule{}
}
