package folder

import (
	"fmt"
	"slices"
	"strings"

	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// IsOurs reports whether a path is resonate's own.
func IsOurs(path string) bool {
	return path == StateDir || strings.HasPrefix(path, StateDir+"/")
}

// Allowed fails if a peer must not name a path, because it leads outside the folder or into StateDir.
func Allowed(path string) error {
	if err := safefs.Valid(path); err != nil {
		return fmt.Errorf("path %.200q: %w", path, err)
	}
	if IsOurs(path) {
		return fmt.Errorf("path %.200q is reserved for resonate: %w", path, merkle.ErrFormat)
	}
	return nil
}

// Below returns a function that reports whether a path is at or below one of paths. "" is the folder, and covers all.
func Below(paths ...string) func(string) bool {
	return func(path string) bool {
		return slices.ContainsFunc(paths, func(p string) bool {
			return p == "" || (strings.HasPrefix(path, p) && (len(path) == len(p) || path[len(p)] == '/'))
		})
	}
}

// Outermost returns paths sorted, without duplicates and without paths below another of them.
func Outermost(paths []string) []string {
	// End each name with a NUL, which is in no path and sorts first. Then all that is below a path sorts right after
	// it.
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
