package ignore

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// errMixed means that the lines of a file have different encodings.
var errMixed = errors.New("it is partly in UTF-16, as after >> in PowerShell")

// Read is like Parse, but first decodes the file as editors save it, whereas git takes the raw bytes. unsure explains
// why the meaning of some line is uncertain. Such a line ignores everything that it might mean, so that nothing is
// published by mistake. The result depends only on the file, so it is the same on all machines.
//
// A line such as `Private\tax` matches what it does in git, and also the path that it is on Windows.
func Read(source string, data []byte) (f *File, unsure error) {
	text, sure := toUTF8(data)
	if !sure {
		unsure = errMixed
	}
	_, name := split(source)
	if !strings.HasPrefix(name, GitName) || !bytes.Contains(text, []byte("\n")) { // for git, a CR ends no line
		text = newlines(text)
	}
	f = Parse(source, text)
	f.rules = append(f.rules, windowsRules(source, text)...)
	if strings.HasPrefix(name, Name) {
		unsure = cmp.Or(unsure, f.addIncludes(source, text))
	}
	if !utf8.Valid(text) {
		unsure = cmp.Or(unsure, f.addLegacy(source, text))
	}
	slices.SortStableFunc(f.rules, func(a, b rule) int { return a.Line - b.Line })
	return f, unsure
}

// addIncludes adds a rule that matches nothing for the line that includes .gitignore files. So that line is compared,
// stored and kept like a pattern. The error names the first line that includes anything else.
func (f *File) addIncludes(source string, text []byte) (unsure error) {
	for number, line := range includes(string(text)) {
		if line == IncludeGit {
			f.rules = append(f.rules, rule{Rule: Rule{Source: source, Line: number, Pattern: line}, base: true, exact: true, prefix: "/"})
		} else if unsure == nil {
			unsure = fmt.Errorf("line %d includes nothing: %w", number, ErrInclude)
		}
	}
	return unsure
}

// addLegacy adds rules for all that the lines in a legacy encoding might mean. The error names the first such line.
func (f *File) addLegacy(source string, text []byte) (unsure error) {
	lines := bytes.Split(text, []byte("\n"))
	for _, meaning := range []string{folded(string(text)), folded(pairs(string(text)))} {
		for _, r := range Parse(source, []byte(meaning)).rules {
			line := lines[r.Line-1]
			if utf8.Valid(line) {
				continue
			}
			if unsure == nil {
				unsure = fmt.Errorf("line %d is in a legacy encoding, not UTF-8", r.Line)
			}
			if !r.Negated {
				f.rules = append(f.rules, r.widened(string(bytes.TrimSuffix(line, []byte("\r")))))
			}
		}
	}
	return unsure
}

// widened returns a rule for a folded pattern. It matches any non-ASCII characters wherever the original line has some.
func (r rule) widened(line string) rule {
	text := strings.TrimPrefix(strings.TrimSuffix(r.Pattern, "/"), "/")
	g, _ := compile(text, !r.base) // cannot fail: it compiled before
	g.folded = true
	r.Pattern = line
	return rule{Rule: r.Rule, dirOnly: r.dirOnly, base: r.base, glob: g}
}

// pairs drops the trail byte after each non-ASCII byte, as in the double-byte code pages of East Asia.
func pairs(s string) string {
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		b.WriteByte(s[i])
		if s[i] >= utf8.RuneSelf && i+1 < len(s) && s[i+1] >= '@' {
			i++
		}
	}
	return b.String()
}

// folded replaces each run of non-ASCII bytes in s with the byte 0xff, which never occurs in UTF-8.
func folded(s string) string {
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		if s[i] < utf8.RuneSelf {
			b.WriteByte(s[i])
		} else if i == 0 || s[i-1] < utf8.RuneSelf {
			b.WriteByte('\xff')
		}
	}
	return b.String()
}
