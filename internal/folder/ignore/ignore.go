// Package ignore decides which paths of a folder are not synced, by patterns in the syntax of gitignore(5). The
// patterns come from rule files in any directory, and from a machine-local list with the highest priority.
//
// It matches as git does, quirks included, except that patterns and names are compared in Unicode's composed form
// (NFC), and except for the wider readings of a pattern (see Leniency) and for Windows paths (see ParseText). The tests
// compare both the verdict and the deciding line with git check-ignore. Each pattern is compiled once into a list of
// steps, and matching takes at most time proportional to the pattern's length times the path's. A file with many rules
// is indexed, so that only a few are tried for a path. The package is pure: the caller reads the files.
package ignore

import (
	"bytes"
	"iter"
	"slices"
	"strings"
	"sync"

	"golang.org/x/text/unicode/norm"
)

// Name is the name of a rule file, in any directory.
const Name = ".resonateignore"

// MaxSize is the size in bytes above which a rule file should not be read.
const MaxSize = 1 << 20

// A Rule is one line of a rule file.
type Rule struct {
	Source  string // the file name passed to Parse
	Line    int    // from 1
	Pattern string // as written, without trailing spaces
	Negated bool   // it begins with "!": what it matches is not ignored
}

// HasFullName reports whether the last name in the pattern has no wildcard.
func (r Rule) HasFullName() bool {
	_, name := split(strings.TrimSuffix(r.Pattern, "/"))
	_, end, _ := literalAt(name, 0)
	return end == len(name)
}

// A File is a parsed list of rules. It is immutable, and safe for concurrent use.
type File struct {
	rules []rule

	indexed      sync.Once // by the first lookup: most files are only parsed to see whether they have changed
	names, paths *index

	lowered sync.Once
	lower   *File // see lowerCase
}

// A rule is a compiled Rule.
type rule struct {
	Rule
	text    string // the line that was compiled
	dirOnly bool
	base    bool   // has no slash, so it matches only the last element of a path
	prefix  string // the literal prefix; the whole pattern if exact is set
	exact   bool
	suffix  string // for a pattern of the form "*suffix"
	glob    *glob  // matches what follows the prefix; nil for an exact or suffix rule

	otherSyntax bool     // see othersyntax.go
	reading     Leniency // of the line, by which it matches
}

// matchesNothing is a rule without its line.
var matchesNothing = rule{base: true, exact: true, prefix: "/"}

// Parse parses a rule file; source becomes the rules' Source. It never fails: a line that git cannot understand matches
// nothing. A leading byte order mark is skipped. Lines end with LF or CRLF.
func Parse(source string, data []byte) *File {
	f := &File{}
	for number, line := range patternLines(data) {
		if r, ok := parseRule(line); ok {
			r.Source, r.Line = source, number
			f.rules = append(f.rules, r)
		}
	}
	return f
}

// patternLines yields the lines of a rule file that are no comments, with their numbers.
func patternLines(data []byte) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		rest := bytes.TrimPrefix(data, []byte("\xef\xbb\xbf"))
		for number := 1; len(rest) > 0; number++ {
			var line []byte
			line, rest, _ = bytes.Cut(rest, []byte("\n"))
			if len(line) == 0 || line[0] == '#' {
				continue
			}
			text, _, _ := strings.Cut(strings.TrimSuffix(string(line), "\r"), "\x00") // git's lines are C strings
			if !yield(number, trimSpaces(text)) {
				return
			}
		}
	}
}

// Text returns a rule file from which ParseText gets the same rules, at the same lines if they are from one file.
func (f *File) Text() string {
	var lines []string
	for i, r := range f.all() {
		if i > 0 && r.Rule == f.rules[i-1].Rule {
			continue // another reading of the same line
		}
		for len(lines) < r.Line-1 {
			lines = append(lines, "\n")
		}
		lines = append(lines, r.Pattern+"\r\n") // the pattern may end in a CR
	}
	return strings.Join(lines, "")
}

// Len returns the number of rules.
func (f *File) Len() int { return len(f.all()) }

// all returns the rules of f, which may be nil.
func (f *File) all() []rule {
	if f == nil {
		return nil
	}
	return f.rules
}

// Source returns the name that was passed to Parse, or "" if the file has no rules.
func (f *File) Source() string {
	if f.Len() == 0 {
		return ""
	}
	return f.rules[0].Source
}

// Equal reports whether two files hold the same rules at the same lines. Nil holds none.
func (f *File) Equal(g *File) bool {
	return slices.EqualFunc(f.all(), g.all(), func(a, b rule) bool { return a.Rule == b.Rule })
}

// trimSpaces removes trailing spaces, but stops at an escaped one.
func trimSpaces(line string) string {
	end := len(strings.TrimRight(line, " "))
	backslashes := end - len(strings.TrimRight(line[:end], `\`))
	if end < len(line) && backslashes%2 == 1 {
		end++
	}
	return line[:end]
}

// parseRule compiles a line. It returns false if the line can match nothing.
func parseRule(line string) (rule, bool) {
	r := rule{Pattern: line, text: norm.NFC.String(line)}
	text, negated := strings.CutPrefix(r.text, "!")
	r.Negated = negated
	text, r.dirOnly = strings.CutSuffix(text, "/")
	r.base = !strings.Contains(text, "/")
	text = strings.TrimPrefix(text, "/")
	if text == "" {
		return r, false
	}
	special := strings.IndexAny(text, `*?[\`)
	switch {
	case special < 0:
		r.prefix, r.exact = text, true
		return r, true
	case r.base && special == 0 && text[0] == '*' && !strings.ContainsAny(text[1:], `*?[\`):
		r.suffix = text[1:]
		return r, true
	case !r.base && special > 0: // the glob gets the last letter, which tells "a**" from "a/**"
		r.prefix, text = text[:special-1], text[special-1:]
	}
	var ok bool
	r.glob, ok = compile(text, !r.base)
	return r, ok
}

// matches reports whether the rule matches a path: rel is the path from the rule file's directory, name its last
// element.
func (r *rule) matches(rel, name string, isDir bool) bool {
	if r.dirOnly && !isDir {
		return false
	}
	text := rel
	if r.base {
		text = name
	}
	switch {
	case r.exact:
		return text == r.prefix
	case r.glob == nil:
		return strings.HasSuffix(text, r.suffix)
	}
	return strings.HasPrefix(text, r.prefix) && r.glob.match(text[len(r.prefix):])
}

// A query is a path for which a File's rules are searched.
type query struct {
	rel, name string // as for rule.matches
	isDir     bool
	path      string     // from the top of the folder, for spares
	spares    ExemptFunc // may be nil
	first     int        // the rules before this position do not count
}

// accepts reports whether a rule applies to the path.
func (q *query) accepts(r *rule) bool {
	return r.matches(q.rel, q.name, q.isDir) && (r.reading == 0 || q.spares == nil || !q.spares(q.path, r.Rule, r.reading))
}

// find returns the last rule that applies to a path, or nil. Only a negated rule must have the path's letter case.
func (f *File) find(q query) *rule {
	if f.Len() == 0 {
		return nil
	}
	at := f.findComposed(q)
	if at >= 0 && !f.rules[at].Negated {
		return &f.rules[at]
	}
	q.rel, q.name, q.first = toLower(q.rel), toLower(q.name), at+1
	if at = max(at, f.lowerCase().findComposed(q)); at < 0 {
		return nil
	}
	return &f.rules[at]
}

// findComposed returns the position of the last rule that applies to a path in NFC, or -1. If none does, a rule can
// still ignore the path as it is stored: "cafe*" ignores a decomposed "café", as it does in git.
func (f *File) findComposed(q query) int {
	composed := q
	if composed.rel = norm.NFC.String(q.rel); composed.rel == q.rel {
		return f.findBytes(q)
	}
	composed.name = norm.NFC.String(q.name)
	if at := f.findBytes(composed); at >= 0 {
		return at
	}
	if at := f.findBytes(q); at >= 0 && !f.rules[at].Negated {
		return at
	}
	return -1
}

// findBytes is findComposed without normalization.
func (f *File) findBytes(q query) int {
	if len(f.rules) < minIndexed {
		return f.tryAll(q)
	}
	return f.lookUp(q)
}

// lookUp is findBytes by way of the indexes.
func (f *File) lookUp(q query) int {
	f.indexed.Do(func() { f.names, f.paths = newIndex(f.rules, true), newIndex(f.rules, false) })
	last := -1
	try := func(candidates []int32) {
		for _, i := range candidates {
			if int(i) < q.first {
				return
			}
			if q.accepts(&f.rules[i]) {
				last, q.first = int(i), int(i)+1
			}
		}
	}
	f.names.candidates(q.name, try)
	f.paths.candidates(q.rel, try)
	return last
}

// tryAll is findBytes without the indexes.
func (f *File) tryAll(q query) int {
	for i := len(f.rules) - 1; i >= q.first; i-- {
		if q.accepts(&f.rules[i]) {
			return i
		}
	}
	return -1
}
