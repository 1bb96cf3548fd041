// Package structured merges text files without breaking JSON, TOML, XML or YAML. A merge by lines can turn two valid
// versions into an invalid one, as when both add the same key in different places. The package is pure.
package structured

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"strings"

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
	name  string
	parse func(text []byte) (repeats, error)
}

// formatsOf returns the formats that a file may have. JSON, XML and TOML have countless extensions, and their parsers
// reject other texts early. Much prose is valid YAML, so that needs its extension.
func formatsOf(name string) []format {
	formats := []format{{"JSON", parseJSON}, {"XML", parseXML}, {"TOML", parseTOML}}
	if ext := strings.ToLower(path.Ext(name)); ext == ".yaml" || ext == ".yml" {
		formats = append(formats, format{"YAML", parseYAML})
	}
	return formats
}

// Merge is textmerge.Merge for the file with the given path. It also fails with textmerge.ErrConflict if both sides
// are valid in a format, and the result is not, repeats a key more often than they do, or is too large to check.
func Merge(name string, base, mine, theirs []byte) ([]byte, error) {
	merged, err := textmerge.Merge(base, mine, theirs)
	if err != nil || bytes.Equal(merged, mine) || bytes.Equal(merged, theirs) {
		return merged, err
	}
	for _, f := range formatsOf(name) {
		if err := f.check(merged, mine, theirs); err != nil {
			return nil, fmt.Errorf("%w of %s: the merged text: %w", textmerge.ErrConflict, f.name, err)
		}
	}
	return merged, nil
}

// check returns what the merge of two sides has broken, or nil.
func (f format) check(merged, mine, theirs []byte) error {
	repeated, broken := f.parse(withoutBOM(merged))
	if broken == nil && len(repeated) == 0 {
		return nil
	}
	var before [2]repeats
	for i, side := range [][]byte{mine, theirs} {
		var err error
		if before[i], err = f.parse(withoutBOM(side)); err != nil && !errors.Is(err, textmerge.ErrTooLarge) {
			return nil
		}
	}
	for key, n := range repeated {
		if n > max(before[0][key], before[1][key]) {
			return fmt.Errorf("the key %.100q is repeated", key)
		}
	}
	return broken
}

func withoutBOM(text []byte) []byte { return bytes.TrimPrefix(text, []byte("\ufeff")) }
