package safefs

import (
	"errors"
	"strings"
)

// The limits of Valid, in bytes.
const (
	MaxPath    = 64 << 10
	maxElement = 255
)

// errInvalidPath matches all errors of Valid.
var errInvalidPath = errors.New("invalid path")

// invalid is an errInvalidPath with its reason.
type invalid string

func (e invalid) Error() string   { return "invalid path: " + string(e) }
func (e invalid) Is(t error) bool { return t == errInvalidPath }

// Valid checks the rule for every path, in particular one from a peer: elements are joined by single slashes; none is
// empty, "." or "..", or longer than maxElement; there is no NUL; and the total is at most MaxPath. So a valid path is
// neither empty nor absolute, and has only one spelling. Otherwise names are arbitrary bytes. The error does not
// include the path.
func Valid(path string) error {
	switch {
	case path == "":
		return invalid("it is empty")
	case len(path) > MaxPath:
		return invalid("it is longer than 65536 bytes")
	case path[0] == '/':
		return invalid("it is absolute")
	case strings.IndexByte(path, 0) >= 0:
		return invalid("it contains a NUL byte")
	}
	for element := range strings.SplitSeq(path, "/") {
		switch {
		case element == "":
			return invalid("it has an empty element")
		case element == "." || element == "..":
			return invalid("it has a . or .. element")
		case len(element) > maxElement:
			return invalid("it has an element longer than 255 bytes")
		}
	}
	return nil
}

// validDir is like Valid, but also accepts "." for the root.
func validDir(path string) error {
	if path == "." {
		return nil
	}
	return Valid(path)
}
