package folder

import (
	"maps"
	"slices"

	"resonate/beneath"
	"resonate/control"
	"resonate/ignore"
	"resonate/internal/leaf/quote"
	"resonate/merkle"
)

// A git command on another machine can shorten a .gitignore, or track a path at which this machine has a private file.
// Like one that has moved, such a file stays ignored until a pattern covers it again, or the user releases it.

var exposedRule = ignore.Rule{Source: "resonate's state", Pattern: "ignored before another machine changed what git ignores"}

func (s innerRules) Receive(dir string, complete bool, synced func(string, beneath.Info) bool) (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	wasUnread := s.git.unread[dir] // then no pattern has called the files private
	if changed, err = s.refreshGit(dir, complete); !changed || wasUnread {
		return changed, err
	}
	var paths []string
	covers := Below(dir)
	for _, named := range s.seen.byName {
		for _, p := range named {
			if covers(p.path) {
				paths = append(paths, p.path)
			}
		}
	}
	for _, path := range paths {
		if parent, _ := merkle.SplitPath(path); s.includesGit(parent) {
			s.keepExposed(path, synced)
		}
	}
	return true, err
}

// keepExposed keeps a path ignored that was until now. In a directory that is synced or has tracked files, it decides
// for each name. The caller holds the mutex.
func (s *Rules) keepExposed(path string, synced func(string, beneath.Info) bool) {
	info, err := s.root.Lstat(path)
	isDir := info.Kind == beneath.Dir
	if _, ignored := s.match(path, isDir); err != nil || ignored {
		return
	}
	switch {
	case isDir && (synced(path, info) || s.layer.Tracks(path, true)):
		entries, _ := s.root.ReadDir(path) // a scan reports one that cannot be read
		for _, e := range entries {
			s.keepExposed(merkle.Join(path, e.Name), synced)
		}
	case !synced(path, info):
		s.exposed.note(path, isDir, true)
		s.reload(path)
	}
}

// releaseExposed ends exposedRule at and below a path, and returns for how many paths. The caller holds the mutex.
func (s *Rules) releaseExposed(target string) (n int) {
	covers := Below(target)
	for path, p := range s.exposed.moved {
		if covers(path) {
			s.exposed.remove(p)
			s.seen.remove(s.seen.find(path))
			s.reload(path)
			n++
		}
	}
	return n
}

// exposedWarnings returns a warning for each path that only exposedRule ignores, and that is here or tracked.
func (s *Rules) exposedWarnings() (warnings []control.Problem) {
	const cause = "another machine has changed what git ignores, but this stays ignored here, because it may be private"
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := maps.Clone(s.exposed.moved)
	for _, path := range slices.Sorted(maps.Keys(kept)) {
		isDir := kept[path].isDir
		if by, _ := s.match(path, isDir); by == exposedRule && (s.exposed.exists(path) || s.layer.Tracks(path, isDir)) {
			warnings = append(warnings, control.Problem{Path: path, Cause: cause, Remedy: exposedRemedy(path)})
		}
	}
	return warnings
}

func exposedRemedy(path string) string {
	return "to sync the path, move what is private out of the folder, and run: resonate ignore remove " + quote.ShellWord("/"+path)
}
