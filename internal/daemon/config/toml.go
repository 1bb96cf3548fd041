package config

import (
	"errors"
	"fmt"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"

	"resonate/internal/ui/display"
)

// This file finds the keys of a settings file, with their lines. Settings have no tables, so nothing in a table is
// decoded: the library's time for that grows with the square of the number of keys.

// A definition is where a file first defines a top-level key.
type definition struct {
	key      string
	value    any // nil: a table, or a list that has more than strings
	line     int
	from, to int // the bytes of its lines; of the header, for a table that has one
}

// definitions returns the top-level keys of a TOML text in their order, up to the first syntax error. That lacks its
// file and its remedy.
func definitions(text string) (all []definition, wrong *Problem) {
	data := []byte(text)
	var p unstable.Parser
	defined := map[string]bool{} // true: by KEY = VALUE, to which nothing can be added
	line, counted, inTable := 1, 0, false
	for p.Reset(data); p.NextExpression(); {
		e := p.Expression()
		if inTable && e.Kind == unstable.KeyValue {
			continue
		}
		inTable = e.Kind != unstable.KeyValue
		key := e.Key()
		key.Next()
		start := int(key.Node().Raw.Offset)
		line, counted = line+strings.Count(text[counted:start], "\n"), start
		d := definition{key: string(key.Node().Data), line: line}
		isPlain := !inTable && key.IsLast()
		if wasPlain, again := defined[d.key]; again && (isPlain || wasPlain) {
			return all, &Problem{line: line, Key: d.key, Cause: "it is set twice"}
		} else if again {
			continue
		}
		defined[d.key] = isPlain
		d.from, d.to = wholeLines(text, start, max(start, int(e.Raw.Offset+e.Raw.Length)))
		if isPlain && isFlat(e.Value()) {
			var one map[string]any
			if err := toml.Unmarshal(p.Raw(e.Raw), &one); err != nil { // such as a number that is too large
				return all, &Problem{line: line, Key: d.key, Cause: display.Text(strings.TrimPrefix(err.Error(), "toml: "))}
			}
			d.value = one[d.key]
		}
		all = append(all, d)
	}
	if err, ok := errors.AsType[*unstable.ParserError](p.Error()); ok {
		at := min(int(p.Range(err.Highlight).Offset), len(data)-1) // the end of the text belongs to its last line
		// The library's message is about its parser: for "discover = no" it expects "nan".
		from, to := wholeLines(text, at, at)
		cause := fmt.Sprintf("this is not valid TOML: %.60s", strings.TrimSpace(text[from:to]))
		return all, &Problem{line: 1 + strings.Count(text[:at], "\n"), Cause: display.Text(cause)}
	}
	return all, nil
}

// isFlat reports whether a value is neither a table, nor a list that has more than strings.
func isFlat(value *unstable.Node) bool {
	for items := value.Children(); items.Next(); {
		if items.Node().Kind != unstable.String {
			return false
		}
	}
	return true
}

// wholeLines widens a range of bytes to the lines that it touches.
func wholeLines(text string, from, to int) (int, int) {
	rest, _, _ := strings.Cut(text[to:], "\n")
	return strings.LastIndexByte(text[:from], '\n') + 1, min(to+len(rest)+1, len(text))
}

// placeOf returns the range of bytes of the lines that define a key, or the empty range at the end.
func placeOf(text, key string) (from, to int) {
	all, _ := definitions(text) // the caller checks the edited text
	for _, d := range all {
		if d.key == key {
			return d.from, d.to
		}
	}
	return len(text), len(text)
}
