// Package pins keeps the paths that a lazy node always has on its disk, and follows their renames.
package pins

import (
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"resonate/durable"
	"resonate/merkle"
	"resonate/replica/internal/pathlist"
)

// fileName, in the node's state directory, has a line for each pinned path, quoted as in Go.
const fileName, lineFormat = "pinned", "%q\n"

// A Set is the pinned paths. A pin covers everything below its path. It is not safe for concurrent use.
type Set struct {
	file string
	log  *slog.Logger
	pins map[string]*pin
}

// A pin remembers some of its files, to recognize them under another name.
type pin struct {
	samples []sample
	gone    time.Time // since when its path does not exist; zero: it does
}

type sample struct {
	below string // the path without that of the pin
	entry *merkle.Entry
}

const (
	mostSamples = 8
	searchTime  = 10 * time.Minute // for how long a deleted pin is looked for
)

// Load reads the pins from a state directory. It returns an empty Set with any error.
func Load(state string, log *slog.Logger) (*Set, error) {
	s := &Set{file: filepath.Join(state, fileName), log: log, pins: make(map[string]*pin)}
	var path string
	if err := pathlist.Read(s.file, lineFormat, func() { s.pins[path] = new(pin) }, &path); err != nil {
		return s, fmt.Errorf("read the pins: %w", err)
	}
	return s, nil
}

// Len returns the number of pins.
func (s *Set) Len() int { return len(s.pins) }

// List returns the pinned paths, sorted.
func (s *Set) List() []string { return slices.Sorted(maps.Keys(s.pins)) }

// Has reports whether the path itself is pinned.
func (s *Set) Has(path string) bool { return s.pins[path] != nil }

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
		} else if !s.Has(path) {
			s.pins[path] = new(pin)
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
		text = fmt.Appendf(text, lineFormat, path)
	}
	if err := durable.ReplaceFile(s.file, text); err != nil {
		return fmt.Errorf("save the pins: %w", err)
	}
	return nil
}

// Move renames the pins at and below from. A file's old name stays pinned, too: editors save by renaming the file away,
// and writing a new one.
func (s *Set) Move(from, to string, isDir bool) {
	moved := slices.DeleteFunc(s.List(), func(path string) bool { return path != from && !strings.HasPrefix(path, from+"/") })
	for _, path := range moved {
		p := s.pins[path]
		if s.pins[path] = new(pin); isDir {
			delete(s.pins, path)
		}
		s.pins[to+path[len(from):]] = &pin{samples: p.samples}
	}
	if len(moved) == 0 {
		return
	}
	if err := s.save(); err != nil {
		s.log.Warn("cannot save a renamed pin: it is lost at the next start", "path", to, "cause", err)
	}
}

// Follow finds the renames that have arrived as deletions and new files, as after time offline. It has to see the tree
// before such a rename, and again after it.
func (s *Set) Follow(tree *merkle.Tree, now time.Time) {
	for _, path := range s.List() {
		switch p := s.pins[path]; {
		case p == nil || path == "": // it has moved with another one
		case tree.Get(path).Live() || tree.HasLive(path):
			p.gone = time.Time{}
			p.sample(tree, path)
		case p.gone.IsZero() || now.Sub(p.gone) < searchTime:
			if p.gone.IsZero() {
				p.gone = now
			}
			if to := p.find(tree); to != "" {
				s.Move(path, to, p.samples[0].below != "")
			}
		}
	}
}

// sample remembers some files of the pin. It keeps the old ones if there are none, because a deletion may be under way.
func (p *pin) sample(tree *merkle.Tree, top string) {
	var samples []sample
	add := func(path string, e *merkle.Entry) {
		if e.Live() && e.Kind == merkle.File && e.Size > 0 {
			samples = append(samples, sample{path[len(top):], e})
		}
	}
	add(top, tree.Get(top))
	for path, e := range tree.All(top) {
		if add(path, e); len(samples) == mostSamples {
			break
		}
	}
	if samples != nil {
		p.samples = samples
	}
}

// find returns the path below which a sample has appeared since it was taken, or "".
func (p *pin) find(tree *merkle.Tree) string {
	if p.samples == nil {
		return ""
	}
	for path, e := range tree.All("") {
		for _, was := range p.samples {
			same := e.Live() && e.Content == was.entry.Content && e.MTime == was.entry.MTime
			if top, ok := strings.CutSuffix(path, was.below); ok && same && e.Version.Stamp > was.entry.Version.Stamp {
				return top
			}
		}
	}
	return ""
}
