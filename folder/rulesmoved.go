package folder

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"resonate/beneath"
	"resonate/control"
	"resonate/ignore"
	"resonate/internal/files/rulefiles"
	"resonate/internal/leaf/quote"
	"resonate/merkle"
)

// Renaming a directory can take an ignored file away from its pattern, such as /app/key. So each path that this could
// happen to is recorded with the identity of its directory. If it turns up in that directory under another path, it
// stays ignored until a pattern covers it again, or the user releases it.

const (
	ignoredFile = "ignored-paths" // in the state directory
	ignoredLine = "%q %t %d %d %t\n"
)

// movedRule ignores a path that has moved away from its pattern.
var movedRule = ignore.Rule{Source: "resonate's state", Pattern: "ignored before it or its directory was moved"}

// An ignoredPath is a file or directory that was seen on the disk while it was ignored.
type ignoredPath struct {
	path  string
	isDir bool
	inode uint64 // of its parent
	born  int64  // the creation time of its parent, or 0
	moved bool   // only movedRule ignores it

	unseen int // how many scans of the whole folder have ended since it was seen
}

// ignoredPaths are the ignored paths that the rename of a directory could expose. The mutex of Rules guards them.
type ignoredPaths struct {
	stateList
	root   *beneath.Root
	byName map[string]map[uint64]*ignoredPath // by the last name, and the inode of the parent
	moved  map[string]*ignoredPath            // by path
}

func openIgnoredPaths(root *beneath.Root, file string) (*ignoredPaths, error) {
	l := &ignoredPaths{stateList: stateList{file: file}, root: root}
	l.byName, l.moved = make(map[string]map[uint64]*ignoredPath), make(map[string]*ignoredPath)
	err := l.load(l.parse)
	l.unsaved = false
	return l, err
}

func (l *ignoredPaths) parse(line string) error {
	p := ignoredPath{unseen: maxUnseen} // a pass scans only once
	_, err := fmt.Sscanf(line, ignoredLine, &p.path, &p.isDir, &p.inode, &p.born, &p.moved)
	l.put(p)
	return err
}

func (l *ignoredPaths) lines() (lines []string) {
	for _, named := range l.byName {
		for _, p := range named {
			lines = append(lines, fmt.Sprintf(ignoredLine, p.path, p.isDir, p.inode, p.born, p.moved))
		}
	}
	return lines
}

func (l *ignoredPaths) put(p ignoredPath) {
	_, name := merkle.SplitPath(p.path)
	l.remove(l.byName[name][p.inode])
	if l.byName[name] == nil {
		l.byName[name] = make(map[uint64]*ignoredPath)
	}
	l.byName[name][p.inode], l.unsaved = &p, true
	if p.moved {
		l.moved[p.path] = &p
	} else {
		delete(l.moved, p.path)
	}
}

// remove removes p, which may be nil.
func (l *ignoredPaths) remove(p *ignoredPath) {
	if p == nil {
		return
	}
	_, name := merkle.SplitPath(p.path)
	if delete(l.byName[name], p.inode); len(l.byName[name]) == 0 {
		delete(l.byName, name)
	}
	if l.moved[p.path] == p {
		delete(l.moved, p.path)
	}
	l.unsaved = true
}

// find returns the record of a path, which may have an earlier name of its directory, or nil. It looks at the disk only
// if the last name is recorded.
func (l *ignoredPaths) find(path string) *ignoredPath {
	dir, name := merkle.SplitPath(path)
	if l.byName[name] == nil {
		return nil
	}
	dir = cmp.Or(dir, ".")
	info, err := l.root.Lstat(dir)
	p := l.byName[name][info.Inode]
	if err != nil || p == nil {
		return nil
	}
	if born, err := l.root.Born(dir); err == nil && born != p.born { // the number was reused
		return nil
	}
	return p
}

// note records an ignored path that is on the disk.
func (l *ignoredPaths) note(path string, isDir, moved bool) {
	if p := l.find(path); p != nil && p.path == path && p.isDir == isDir && p.moved == moved {
		p.unseen = 0
		return
	}
	dir, _ := merkle.SplitPath(path)
	dir = cmp.Or(dir, ".")
	if info, err := l.root.Lstat(dir); err == nil {
		born, _ := l.root.Born(dir) // 0 means unknown
		l.put(ignoredPath{path: path, isDir: isDir, inode: info.Inode, born: born, moved: moved})
	}
}

// rule returns movedRule if that applies to a path which no pattern ignores, and otherwise nil.
func (l *ignoredPaths) rule(path string, isDir bool) *ignore.Rule {
	if p := l.moved[path]; p != nil && p.isDir == isDir {
		return &movedRule
	}
	p := l.find(path)
	if p == nil || p.isDir != isDir || p.path == path || !l.exists(path) {
		return nil
	}
	l.put(ignoredPath{path: path, isDir: isDir, inode: p.inode, born: p.born, moved: true})
	return &movedRule
}

func (l *ignoredPaths) exists(path string) bool {
	_, err := l.root.Lstat(path)
	return !Absent(err)
}

// noteSynced forgets a path that is not ignored, because the user has changed the patterns.
func (l *ignoredPaths) noteSynced(path string, isDir bool) {
	if p := l.find(path); p != nil && p.isDir == isDir {
		l.remove(p)
	}
}

// noteGone forgets a path that was removed from its directory. One that has moved stays: an editor may be saving it.
func (l *ignoredPaths) noteGone(path string) {
	if p := l.find(path); p != nil && !p.moved && !l.exists(path) {
		l.remove(p)
	}
}

// maxUnseen lets a record outlast one scan that misses it, as when its directory is renamed during that scan.
const maxUnseen = 2

// prune forgets the paths that are gone.
func (l *ignoredPaths) prune() {
	for _, named := range l.byName {
		for _, p := range named {
			if p.unseen++; p.unseen > maxUnseen && l.isGone(p) {
				l.remove(p)
			}
		}
	}
}

// isGone reports whether p or its directory has left its path. One that is only unreadable has not.
func (l *ignoredPaths) isGone(p *ignoredPath) bool {
	_, err := l.root.Lstat(p.path)
	return Absent(err) || err == nil && l.find(p.path) != p
}

// NoteIgnored records an ignored path that is on the disk, so that it stays ignored if a directory above it is renamed.
func (s *Rules) NoteIgnored(path string, isDir bool) {
	dir, _ := merkle.SplitPath(path)
	s.mu.Lock()
	defer s.mu.Unlock()
	if dir == "" && !s.includesGit(dir) || dir != "" && s.ignored(dir, true) {
		return
	}
	switch by, ignored := s.match(path, isDir); {
	case !ignored, by == exposedRule:
	case by == movedRule || s.dependsOnPlace(by, dir):
		s.exposed.remove(s.exposed.find(path))
		s.seen.note(path, isDir, by == movedRule)
	default:
		s.seen.remove(s.seen.find(path))
	}
}

// dependsOnPlace reports whether a rule that matches a name in dir may miss it when dir has another path.
func (s *Rules) dependsOnPlace(by ignore.Rule, dir string) bool {
	if by.Line == 0 { // one of resonate's own
		return false
	}
	if kind, _ := s.kindOf(by.Source); kind == s.git { // it may leave the directory that includes it
		return true
	}
	if home, _ := merkle.SplitPath(by.Source); by.Source != s.path && home != "" {
		return home != dir
	}
	return strings.ContainsAny(strings.TrimPrefix(strings.TrimSuffix(by.Pattern, "/"), "**/"), `/\`)
}

// releaseMoved ends movedRule for a path, or for the names in that directory. It returns for how many paths. The caller
// holds the mutex.
func (s *Rules) releaseMoved(target string) (n int) {
	for path, p := range s.seen.moved {
		if dir, _ := merkle.SplitPath(path); path == target || dir == target {
			s.seen.remove(p)
			s.reload(path)
			if info, err := s.root.Lstat(path); err == nil {
				s.trashed[path] = info.Inode
			}
			n++
		}
	}
	return n
}

// movedWarnings returns a warning for each directory with paths that only movedRule ignores.
func (s *Rules) movedWarnings() (warnings []control.Problem) {
	s.mu.Lock()
	defer s.mu.Unlock()
	reported, moved := make(map[string]bool), maps.Clone(s.seen.moved)
	for _, path := range slices.Sorted(maps.Keys(moved)) {
		dir, name := merkle.SplitPath(path)
		if by, _ := s.match(path, moved[path].isDir); by == movedRule && !reported[dir] && s.seen.exists(path) {
			reported[dir] = true
			cause := "it was renamed, and what was ignored in it stays ignored without a pattern, such as " + name
			if bin, _ := rulefiles.TrashOf(path); bin.Certain {
				continue // nobody misses it
			}
			warnings = append(warnings, control.Problem{Path: dir, Cause: cause, Remedy: movedRemedy(dir)})
		}
	}
	return warnings
}

// MovedRemedy returns what the user can do if a path is ignored only because it was before a rename or a peer's change,
// and otherwise "".
func (s *Rules) MovedRemedy(path string, isDir bool) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	for by, _ := s.match(path, isDir); path != ""; path, _ = merkle.SplitPath(path) {
		if by == exposedRule && s.exposed.moved[path] != nil {
			return exposedRemedy(path)
		}
		if by == movedRule && s.seen.moved[path] != nil {
			return movedRemedy(path)
		}
	}
	return ""
}

func movedRemedy(path string) string {
	return "add a pattern for the new path; or, to sync it: resonate ignore remove " + quote.ShellWord("/"+path)
}
