package folder

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"resonate/internal/folder/migrate"
	"resonate/internal/folder/samefile"
	"resonate/internal/folder/statefile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// Each outermost ignored path on the disk is recorded with the identity of its directory. So it is recognised when it
// has lost its pattern, also after a rename of that directory. rules_sticky.go decides what becomes of it.

// An ignoredPath is a file or directory that was seen on the disk while it was ignored.
type ignoredPath struct {
	path  string
	isDir bool
	inode uint64 // of its parent
	born  int64  // the creation time of its parent, or 0
	stays bool   // it has lost its pattern, and no act on this machine was the cause

	unseen int // how many scans of the whole folder have ended since it was seen
}

// ignoredPaths are the recorded paths. The mutex of Rules guards them.
type ignoredPaths struct {
	stateList
	root    *safefs.Root
	volume  *samefile.Volume
	byName  map[string]map[uint64]*ignoredPath // by the last name, and the inode of the parent
	byPath  map[string]*ignoredPath
	staying map[string]*ignoredPath // by path
	filesIn map[string]int          // how many of byPath are files, by directory
	changes int                     // counts those of byPath
}

func openIgnoredPaths(root *safefs.Root, state *migrate.Plan) (*ignoredPaths, error) {
	l := &ignoredPaths{
		file: statefile.IgnoredPaths, root: root, volume: new(samefile.Volume),
		byName: make(map[string]map[uint64]*ignoredPath), byPath: make(map[string]*ignoredPath), staying: make(map[string]*ignoredPath),
		filesIn: make(map[string]int),
	}
	text, err := state.ReadFile(l.file.Name)
	if err != nil {
		return l, IgnoreMissing(err)
	}
	p := ignoredPath{unseen: maxUnseen} // a pass scans only once
	err = l.file.ScanText(text, func() { l.put(p) }, &p.path, &p.isDir, &p.inode, &p.born, &p.stays)
	l.unsaved = false
	return l, l.file.Damaged(l.file.Path(state.State), err)
}

// saveSeen writes the recorded paths and inodes, if they have changed.
func (s *Rules) saveSeen() error {
	return errors.Join(s.saveList(&s.seen.stateList, s.seen.lines), s.saveList(&s.inodes.stateList, s.inodes.lines))
}

func (l *ignoredPaths) lines() (lines []string) {
	for _, named := range l.byName {
		for _, p := range named {
			lines = append(lines, fmt.Sprintf(l.file.Format, p.path, p.isDir, p.inode, p.born, p.stays))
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
	l.count(l.byPath[p.path], -1)
	l.count(&p, 1)
	if l.byPath[p.path] = &p; p.stays {
		l.staying[p.path] = &p
	} else {
		delete(l.staying, p.path)
	}
}

// count notes that p, which may be nil, enters byPath (1) or leaves it (-1).
func (l *ignoredPaths) count(p *ignoredPath, n int) {
	if l.changes++; p == nil || p.isDir {
		return
	}
	dir, _ := merkle.SplitPath(p.path)
	if l.filesIn[dir] += n; l.filesIn[dir] == 0 {
		delete(l.filesIn, dir)
	}
}

// HasIgnoredFile reports whether an ignored file was seen in a directory that is synced.
func (s *Rules) HasIgnoredFile(dir string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.seen.filesIn[dir] > 0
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
	if l.byPath[p.path] == p {
		l.count(p, -1)
		delete(l.byPath, p.path)
		delete(l.staying, p.path)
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
	if born, err := l.root.BirthTime(dir); err == nil && born != p.born { // the number was reused
		return nil
	}
	return p
}

// note records an ignored path that is on the disk.
func (l *ignoredPaths) note(path string, isDir, stays bool) {
	if p := l.find(path); p != nil && p.path == path && p.isDir == isDir && p.stays == stays && l.byPath[path] == p {
		p.unseen = 0
		return
	}
	dir, _ := merkle.SplitPath(path)
	dir = cmp.Or(dir, ".")
	if info, err := l.root.Lstat(dir); err == nil {
		born, _ := l.root.BirthTime(dir) // 0 means unknown
		if !l.volume.StableIDs() {
			l.remove(l.byPath[path])
		}
		l.put(ignoredPath{path: path, isDir: isDir, inode: info.Inode, born: born, stays: stays})
	}
}

// has reports whether a path is recorded. If its directory was renamed, the record follows, and stays.
func (l *ignoredPaths) has(path string, isDir bool) bool {
	if p := l.byPath[path]; p != nil && p.isDir == isDir && (p.stays || !l.volume.StableIDs() && l.exists(path)) {
		return true
	}
	p := l.find(path)
	if p == nil || p.isDir != isDir || !l.exists(path) {
		return false
	}
	if l.byPath[path] != p {
		l.put(ignoredPath{path: path, isDir: isDir, inode: p.inode, born: p.born, stays: p.stays || p.path != path})
	}
	return true
}

// below returns the records at and below a path, those of directories before those in them.
func (l *ignoredPaths) below(top string) []*ignoredPath {
	covers := Below(top)
	list := slices.DeleteFunc(slices.Collect(maps.Values(l.byPath)), func(p *ignoredPath) bool { return !covers(p.path) })
	slices.SortFunc(list, func(a, b *ignoredPath) int { return cmp.Compare(a.path, b.path) })
	return list
}

func (l *ignoredPaths) exists(path string) bool {
	_, err := l.root.Lstat(path)
	return !Absent(err)
}

// noteGone forgets a path that was removed from its directory. One that stays is kept: an editor may be saving it.
func (l *ignoredPaths) noteGone(path string) {
	if p := l.find(path); p != nil && !p.stays && !l.exists(path) {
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
