package ignore

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"resonate/pkg/text/textfile"
)

// Read is ParseText for a file as editors save it, whereas git takes the raw bytes. If that is no valid text, Read
// returns a *textfile.Error, and rules that ignore everything, so that nothing is published by mistake. They spare only
// a rule file itself and its conflict copies, so that a repair is synced. The result depends only on the file, so it is
// the same on all machines.
func Read(source string, data []byte) (*File, error) {
	text, err := textfile.Decode(data)
	if err != nil {
		return Everything(source), err
	}
	return ParseText(source, text)
}

// Everything returns the rules that stand in for a file that is no valid text: see Read.
func Everything(source string) *File {
	if _, name := split(source); name == Name || name == GitName {
		return Parse(source, []byte("*\n!/"+name+"\n!/"+name+".conflict-*\n"))
	}
	return Parse(source, []byte("*\n"))
}

// ParseText is Parse with resonate's additions to the syntax. It also returns the rules with an error, which is an
// ErrInclude. A line such as `Private\tax` matches what it does in git, and also the path that it is on Windows.
// Except in a .gitignore, the same holds for a line in the syntax of another program.
func ParseText(source string, text []byte) (f *File, err error) {
	_, name := split(source)
	if !strings.HasPrefix(name, GitName) || !bytes.Contains(text, []byte("\n")) { // for git, a CR ends no line
		text = textfile.Newlines(text)
	}
	if f = Parse(source, text); !strings.HasPrefix(name, GitName) {
		f.addOtherMeanings()
	}
	f.rules = append(f.rules, windowsRules(source, text)...)
	if strings.HasPrefix(name, Name) {
		err = f.addDirectives(source, text)
	}
	slices.SortStableFunc(f.rules, func(a, b rule) int { return a.Line - b.Line })
	return f, err
}

// addDirectives adds a rule that matches nothing for each line about .gitignore files. So that line is compared, stored
// and kept like a pattern, or like an exception. The error names the first line that includes anything else.
func (f *File) addDirectives(source string, text []byte) (err error) {
	for number, line := range directives(string(text)) {
		if line == IncludeGit || line == DisregardGit {
			r := matchesNothing
			r.Rule = Rule{Source: source, Line: number, Pattern: line, Negated: line == DisregardGit}
			f.rules = append(f.rules, r)
		} else if err == nil {
			err = fmt.Errorf("line %d includes nothing: %w", number, ErrInclude)
		}
	}
	return err
}
