// Package patterns handles a machine's own ignore patterns for the command line. It converts paths to patterns, and
// edits the patterns of a folder whose daemon is not running.
package patterns

import (
	"os"
	"path/filepath"
	"strings"

	"resonate/internal/folder/ignore"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
)

// FromOperand returns the pattern that an operand stands for in the folder top. An operand that is written as a path
// becomes a pattern anchored at the top of the folder. These are paths:
//
//   - an operand that starts with ./ or ../
//   - an absolute path into the folder
//   - an operand with an inner slash, if the working directory gives it another meaning
//
// Everything else is a pattern already.
func FromOperand(top, operand string) (string, error) {
	operand = WithSlashes(operand)
	text, negated := strings.CutPrefix(operand, "!")
	path, dirOnly := strings.CutSuffix(text, "/")
	first, _, hasSlash := strings.Cut(path, "/")
	dotted := first == "." || first == ".."
	anchored := first == "" && (!filepath.IsAbs(path) || exists(filepath.Join(top, path)))
	if !dotted && (!hasSlash || first == "**" || anchored) {
		return operand, nil
	}
	rel, err := locate.Path(top, path)
	switch {
	case err != nil && first == "": // anchored at the top of the folder
		return operand, nil
	case err != nil:
		return "", err
	case rel == "":
		cause := display.Name(operand) + " is the whole folder"
		return "", failure.Usage{Cause: cause, Remedy: "name a path in it, or stop syncing with: resonate pause"}
	case rel == path:
		return operand, nil
	}
	// Wildcards count only in the part that the user typed, and only if no file has that very name.
	typed := filepath.ToSlash(filepath.Clean(path))
	for strings.HasPrefix(typed, "../") {
		typed = typed[len("../"):]
	}
	switch {
	case exists(filepath.Join(top, rel)):
		typed = ""
	case !strings.HasSuffix("/"+rel, "/"+typed):
		typed = rel
	}
	pattern := "/" + ignore.Escape(strings.TrimSuffix(rel, typed)) + typed
	if dirOnly {
		pattern += "/"
	}
	if negated {
		pattern = "!" + pattern
	}
	return pattern, nil
}

// WithSlashes converts the backslashes of a path on Windows. In an operand with a slash they are a pattern's escapes.
func WithSlashes(operand string) string {
	if strings.Contains(operand, "/") {
		return operand
	}
	return filepath.ToSlash(operand)
}

// Outside reports whether a pattern looks like the absolute path of a file outside the folder. One name alone, such as
// /tmp, is a usual pattern.
func Outside(top, pattern string) bool {
	path := strings.TrimSuffix(pattern, "/")
	return filepath.IsAbs(path) && strings.Count(path, "/") > 1 && exists(path) && !exists(filepath.Join(top, path))
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
