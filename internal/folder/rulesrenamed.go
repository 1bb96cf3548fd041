package folder

import (
	"fmt"

	"resonate/internal/folder/ignore"
	"resonate/internal/folder/statefile"
	"resonate/pkg/fs/safefs"
)

// A rename does not release what a pattern ignores by its full name, or what is kept: it is recognised by its inode,
// and kept under the new name. A name that wildcards match is not followed, because "film.part" becomes "film.mkv" that
// way. Nor is a file that replaces a synced one, as when an editor saves through an ignored name.

// An ignoredInode is a file or directory that stays ignored if it is renamed.
type ignoredInode struct {
	path   string // where it was last seen
	birth  int64  // see birthOf
	missed int    // by how many scans of the whole folder in a row
	seen   bool   // since the last such scan
}

// ignoredInodes are the recorded inodes. The mutex of Rules guards them.
type ignoredInodes struct {
	stateList
	root     *safefs.Root
	byNumber map[uint64]*ignoredInode
}

func openIgnoredInodes(root *safefs.Root, state string) (*ignoredInodes, error) {
	l := &ignoredInodes{file: statefile.IgnoredInodes, root: root, byNumber: make(map[uint64]*ignoredInode)}
	var n ignoredInode
	var number uint64
	return l, l.file.Scan(state, func() { l.byNumber[number] = new(n) }, &n.path, &number, &n.birth, &n.missed)
}

func (l *ignoredInodes) lines() (lines []string) {
	for number, n := range l.byNumber {
		lines = append(lines, fmt.Sprintf(l.file.Format, n.path, number, n.birth, n.missed))
	}
	return lines
}

// birthOf tells apart two files that have had the same inode number. It is the creation time, or else the mtime of a
// file, which a rename leaves alone.
func (l *ignoredInodes) birthOf(path string, info safefs.Info) int64 {
	born, _ := l.root.BirthTime(path) // 0 means unknown
	if born == 0 && info.Kind != safefs.Dir {
		return info.MTime
	}
	return born
}

func (l *ignoredInodes) note(path string) {
	info, err := l.root.Lstat(path)
	if err != nil {
		return
	}
	old, n := l.byNumber[info.Inode], &ignoredInode{path: path, birth: l.birthOf(path, info), seen: true}
	l.unsaved = l.unsaved || old == nil || old.path != path || old.birth != n.birth || old.missed > 0
	l.byNumber[info.Inode] = n
}

func (l *ignoredInodes) remove(number uint64) {
	l.unsaved = l.unsaved || l.byNumber[number] != nil
	delete(l.byNumber, number)
}

// formerName returns the name under which the inode at path was ignored, or "" if it was not renamed. A hard link is a
// copy, and no rename.
func (l *ignoredInodes) formerName(path string, info safefs.Info) string {
	n := l.byNumber[info.Inode]
	if n == nil || n.path == path || n.birth != l.birthOf(path, info) {
		return ""
	}
	if there, _ := l.root.Lstat(n.path); info.Kind != safefs.Dir && info.Links > 1 && there.Inode == info.Inode {
		return ""
	}
	return n.path
}

// prune forgets the inodes that scans no longer find ignored.
func (l *ignoredInodes) prune() {
	for number, n := range l.byNumber {
		if !n.seen {
			n.missed, l.unsaved = n.missed+1, true
		}
		if n.seen = false; n.missed > maxUnseen {
			l.remove(number)
		}
	}
}

// noteInode records the inode of a path that a rule ignores, if it is to be followed. The caller holds the mutex.
func (s *Rules) noteInode(path string, by ignore.Rule) {
	if s.seen.volume.StableIDs() && (by == stayRule || by.HasFullName()) {
		s.inodes.note(path)
	}
}

// NoteFound keeps a path on the disk ignored if it was renamed from an ignored name. Call it before the rules are asked
// about a new or changed path.
func (s *Rules) NoteFound(path string, info safefs.Info, known RuleRecords) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.inodes.byNumber[info.Inode] == nil || s.ignored(path, info.Kind == safefs.Dir) {
		return
	}
	if known.WasSynced(path) || !s.keepRenamed(path, info) {
		s.inodes.remove(info.Inode)
	}
}

// keepRenamedDir is keepRenamed for the matcher, which must know of a directory before it judges anything in it.
func (s *Rules) keepRenamedDir(dir string) bool {
	if len(s.inodes.byNumber) == 0 {
		return false
	}
	info, _ := s.root.Lstat(dir)
	return info.Kind == safefs.Dir && s.keepRenamed(dir, info)
}

// keepRenamed keeps a path that no rule ignores if its inode was ignored under another name, and reports whether it
// has. The caller holds the mutex.
func (s *Rules) keepRenamed(path string, info safefs.Info) bool {
	from, isDir := s.inodes.formerName(path, info), info.Kind == safefs.Dir
	if from == "" {
		return false
	}
	if isDir && !s.seen.exists(from) { // that name is free again. The name of a file is not: an editor may be saving it
		s.seen.remove(s.seen.staying[from])
		s.matcher.Forget(from)
	}
	s.stay(path, isDir)
	return true
}
