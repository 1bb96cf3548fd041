package ignore

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// This file handles patterns that look right to their author, and that git would not match.

// A Leniency is a way in which a pattern ignores more than it says. A negated pattern has none, so that a reading never
// releases a path.
type Leniency int

// The readings of a pattern.
const (
	OtherCase   Leniency = iota + 1 // the path has another letter case
	OtherSyntax                     // the line was written for another program
	Companion                       // the path accompanies a file that the pattern ignores: see Matcher.Match
)

// ExemptFunc reports whether a rule that matches a path only by a reading is passed over.
type ExemptFunc func(path string, by Rule, how Leniency) bool

// ExactCase is the ExemptFunc that makes letter case count.
func ExactCase(_ string, _ Rule, how Leniency) bool { return how == OtherCase }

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
		escapes := after != "" && strings.Contains(`\*?[]!# /,"'`, after[:1])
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

// lowerCase returns the rules of f, at the same positions, for paths in lower case. A pattern such as "[A-Z]*" has
// none, because its author has chosen the case. Git makes no such exception.
func (f *File) lowerCase() *File {
	f.lowered.Do(func() {
		f.lower = &File{rules: make([]rule, len(f.rules))}
		for i, r := range f.rules {
			lower, ok := parseRule(toLower(r.text))
			if _, name := split(r.Source); !ok || r.Negated || r.choosesCase() && !strings.HasPrefix(name, GitName) {
				lower = matchesNothing
			}
			lower.Rule, lower.reading = r.Rule, OtherCase
			f.lower.rules[i] = lower
		}
	})
	return f.lower
}

// choosesCase reports whether r has a set with a letter in only one case.
func (r *rule) choosesCase() bool {
	return r.glob != nil && slices.ContainsFunc(r.glob.steps, func(s step) bool {
		for b := byte('A'); s.kind == set && b <= 'Z'; b++ {
			if s.class.has(b) != s.class.has(b|caseBit) {
				return true
			}
		}
		return false
	})
}

// toLower is strings.ToLower, but keeps the bytes that are not UTF-8, since "?" counts them.
func toLower(text string) string {
	if utf8.ValidString(text) {
		return strings.ToLower(text)
	}
	chars := strings.Split(text, "")
	for i, c := range chars {
		if utf8.ValidString(c) {
			chars[i] = strings.ToLower(c)
		}
	}
	return strings.Join(chars, "")
}
