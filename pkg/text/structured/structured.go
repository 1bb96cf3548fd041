// Package structured merges text files without breaking their encoding, or JSON, TOML, XML, YAML, front matter or INI.
// A merge by lines can turn two valid versions into an invalid one, as when both add the same key in different places.
// The package is pure.
package structured

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"resonate/pkg/text/textmerge"
)

// repeats counts how often each key occurs again in an object that has it already.
type repeats map[string]int

// add notes a key of an object. seen has the object's earlier keys.
func (r repeats) add(seen map[string]bool, key string) {
	if seen[key] {
		r[key]++
	}
	seen[key] = true
}

// A format has a parser. That fails if a text is invalid, and with textmerge.ErrTooLarge if it would cost too much.
type format struct {
	name     string
	parse    func(text []byte) (repeats, error)
	hasLists bool // a key that one side repeats is a list, to which both may add
}

// prose has the extensions of texts that people write for people. Much of that is valid YAML or INI by chance.
var prose = []string{".adoc", ".log", ".markdown", ".md", ".org", ".rst", ".tex", ".text", ".txt"}

// formatsOf returns the formats that a file may have, the strictest first. They have countless extensions, and their
// parsers reject other texts early.
func formatsOf(name string) []format {
	ext := strings.ToLower(path.Ext(name))
	formats := []format{
		{name: "JSON", parse: parseJSON}, {name: "JSON with comments", parse: parseJSONWithComments},
		{name: "XML", parse: parseXML}, {name: "TOML", parse: parseTOML},
	}
	switch {
	case ext == ".yaml" || ext == ".yml":
		formats = append(formats, format{name: "YAML", parse: parseYAML})
	case ext != "" && !slices.Contains(prose, ext):
		formats = append(formats, format{name: "YAML", parse: parseYAMLMappings})
	}
	formats = append(formats, format{name: "front matter", parse: parseFrontMatter})
	if !slices.Contains(prose, ext) {
		formats = append(formats, format{name: "INI", parse: parseINI, hasLists: true})
	}
	return formats
}

// Merge is textmerge.Merge for the file with the given path. It also fails with textmerge.ErrConflict if the result
// mixes UTF-8 with another encoding. So it does if both sides are valid in a format, and the result is not, repeats a
// key more often than they do, or is too large to check.
func Merge(name string, base, mine, theirs []byte) ([]byte, error) {
	merged, err := textmerge.Merge(base, mine, theirs)
	if err != nil || bytes.Equal(merged, mine) || bytes.Equal(merged, theirs) {
		return merged, err
	}
	if mixesEncodings(merged, mine, theirs) || mixesEncodings(merged, theirs, mine) {
		return nil, fmt.Errorf("%w in effect: one side is UTF-8, and the other has another encoding", textmerge.ErrConflict)
	}
	for _, f := range formatsOf(name) {
		applies, err := f.check(merged, mine, theirs)
		if err != nil {
			return nil, fmt.Errorf("%w of %s: the merged text: %w", textmerge.ErrConflict, f.name, err)
		}
		if applies {
			break
		}
	}
	return merged, nil
}

// mixesEncodings reports whether side is UTF-8, and merged is not, but has a line beyond ASCII that only side has.
func mixesEncodings(merged, side, other []byte) bool {
	if utf8.Valid(merged) || !utf8.Valid(side) {
		return false
	}
	ofOther := make(map[string]bool)
	for line := range bytes.Lines(other) {
		ofOther[string(line)] = true
	}
	for line := range bytes.Lines(merged) {
		if isASCII := utf8.RuneCount(line) == len(line); !isASCII && !ofOther[string(line)] {
			return true
		}
	}
	return false
}

// check reports whether the texts have this format, and what the merge of the two sides has broken.
func (f format) check(merged, mine, theirs []byte) (applies bool, _ error) {
	repeated, broken := f.parse(withoutBOM(merged))
	if broken == nil && len(repeated) == 0 {
		return true, nil
	}
	var before [2]repeats
	for i, side := range [][]byte{mine, theirs} {
		var err error
		if before[i], err = f.parse(withoutBOM(side)); err != nil && !errors.Is(err, textmerge.ErrTooLarge) {
			return false, nil
		}
	}
	for key, n := range repeated {
		most := max(before[0][key], before[1][key])
		if isList := f.hasLists && most > 0; n > most && !isList {
			return true, fmt.Errorf("the key %.100q is repeated", key)
		}
	}
	return true, broken
}

func withoutBOM(text []byte) []byte { return bytes.TrimPrefix(text, []byte("\ufeff")) }
