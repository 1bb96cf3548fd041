// Package pins keeps the paths that a lazy node always has on its disk, and follows their renames.
package pins

import (
	"log/slog"
	"maps"
	"slices"
	"strings"

	"resonate/internal/folder/statefile"
	"resonate/merkle"
)

// A Set is the pinned paths. A pin covers everything below its path. It is not safe for concurrent use.
type Set struct {
	state string
	log   *slog.Logger
	pins  map[string]bool
}

// Load reads the pins from a state directory. It returns an empty Set with any error.
func Load(state string, log *slog.Logger) (*Set, error) {
	s := &Set{state: state, log: log, pins: make(map[string]bool)}
	var path string
	return s, statefile.Pinned.Scan(state, func() { s.pins[path] = true }, &path)
}

// Len returns the number of pins.
func (s *Set) Len() int { return len(s.pins) }

// List returns the pinned paths, sorted.
func (s *Set) List() []string { return slices.Sorted(maps.Keys(s.pins)) }

// Has reports whether the path itself is pinned.
func (s *Set) Has(path string) bool { return s.pins[path] }

// Covers reports whether a path is pinned, or a directory above it.
func (s *Set) Covers(path string) bool {
	for len(s.pins) > 0 && !s.Has(path) && path != "" {
		path, _ = merkle.SplitPath(path)
	}
	return s.Has(path)
}

// Change pins or unpins paths, all or none of them, and returns how many have changed.
func (s *Set) Change(paths []string, pinned bool) (int, error) {
	before := maps.Clone(s.pins)
	for _, path := range paths {
		if !pinned {
			delete(s.pins, path)
		} else {
			s.pins[path] = true
		}
	}
	if err := s.save(); err != nil {
		s.pins = before
		return 0, err
	}
	return max(len(before)-len(s.pins), len(s.pins)-len(before)), nil
}

func (s *Set) save() error {
	var text []byte
	for _, path := range s.List() {
		text = statefile.Pinned.AppendLine(text, path)
	}
	return statefile.Pinned.Write(s.state, text)
}

// Move renames the pins at and below from. A file's old name stays pinned, too: editors save by renaming the file away,
// and writing a new one.
func (s *Set) Move(from, to string, isDir bool) {
	moved := slices.DeleteFunc(s.List(), func(path string) bool { return path != from && !strings.HasPrefix(path, from+"/") })
	for _, path := range moved {
		if isDir {
			delete(s.pins, path)
		}
		s.pins[to+path[len(from):]] = true
	}
	if len(moved) == 0 {
		return
	}
	if err := s.save(); err != nil {
		s.log.Warn("cannot save a renamed pin: it is lost at the next start", "path", to, "cause", err)
	}
}
