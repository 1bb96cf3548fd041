package folder

import (
	"fmt"
	"slices"
	"strings"

	"resonate/beneath"
	"resonate/merkle"
)

// IsOurs tells whether a path is resonate's own.
func IsOurs(path string) bool {
	return path == StateDir || strings.HasPrefix(path, StateDir+"/")
}

// Allowed tells whether a peer may speak of a path: it leads nowhere outside the folder, nor into our own state.
func Allowed(path string) error {
	if err := beneath.Valid(path); err != nil {
		return fmt.Errorf("path %.200q: %w", path, err)
	}
	if IsOurs(path) {
		return fmt.Errorf("path %.200q is resonate's own: %w", path, merkle.ErrFormat)
	}
	return nil
}

// Below returns what tells whether a path is one of some, or below one of them; "" is the folder, and all is below it.
func Below(paths ...string) func(string) bool {
	return func(path string) bool {
		return slices.ContainsFunc(paths, func(p string) bool {
			return p == "" || (strings.HasPrefix(path, p) && (len(path) == len(p) || path[len(p)] == '/'))
		})
	}
}

// Outermost returns paths, in order, without repeats and without what lies below another of them.
func Outermost(paths []string) []string {
	// A NUL, which is in no path and sorts first, behind each name has what lies below a path follow it at once.
	marked := make([]string, len(paths))
	for i, p := range paths {
		marked[i] = strings.ReplaceAll(p+"/", "/", "\x00")
	}
	slices.Sort(marked)
	var out []string
	last := "\x00"
	for _, p := range marked {
		if !strings.HasPrefix(p, last) {
			last = p
			out = append(out, strings.ReplaceAll(p[:len(p)-1], "\x00", "/"))
		}
	}
	return out
}
