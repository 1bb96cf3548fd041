package folder

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"resonate/internal/folder/ignore"
	"resonate/internal/folder/ignore/worktree"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/text/quote"
)

// Only an act on this machine makes it send a file that it has ignored. A recorded path (rules_ignoredpaths.go) that no
// pattern ignores any more is *exposed*, and stayRule goes on ignoring it, whatever the cause was. It is released by
//
//   - a person's edit on this machine of a rule file, or of the machine's own patterns, that has exposed it or that
//     negates it. A checkout is none;
//   - a change of git's index on this machine that tracks it;
//   - RemoveOwn with its path.
//
// After any other change it is *kept*: its record is marked, so that a later, unrelated edit does not release it. Only
// a file that is still as it was synced is not kept, since the peers have that.

var stayRule = ignore.Rule{Source: "resonate's state", Pattern: "ignored before"}

// RuleRecords are what a node knows of the files on its disk. The methods must not ask the rules.
type RuleRecords interface {
	// IsAsSynced reports whether the file or directory at a path is the one that was last synced there.
	IsAsSynced(path string, info safefs.Info) bool
	// IsMadeHere reports whether a path has no synced version that another machine has made.
	IsMadeHere(path string) bool
	// WasSynced reports whether a path was synced, and not ignored, when it was last seen.
	WasSynced(path string) bool
	// SyncedMTime returns the mtime of the file that was last synced at a path, or 0.
	SyncedMTime(path string) int64
}

// A RuleNote explains a path that stays ignored.
type RuleNote struct {
	Path, Cause, Remedy string
	Warn                bool // the user may expect the path to be synced, because other machines have it
}

// stickyRules holds the functions of that rule. Their callers hold the mutex.
type stickyRules struct {
	*Rules
	known RuleRecords
}

// noRecords are those of a caller that has none.
type noRecords struct{}

func (noRecords) IsAsSynced(string, safefs.Info) bool { return false }
func (noRecords) IsMadeHere(string) bool              { return false }
func (noRecords) WasSynced(string) bool               { return false }
func (noRecords) SyncedMTime(string) int64            { return 0 }

// lastResort is the last resort of the matcher.
func (s *Rules) lastResort(path string, isDir bool) *ignore.Rule {
	if !isDir && appfiles.IsSharedMemory(s.root.OpenFile, path) {
		return &sharedMemoryRule
	}
	if s.seen.has(path, isDir) || isDir && s.keepRenamedDir(path) {
		return &stayRule
	}
	return nil
}

// NoteIgnored records an ignored path that is on the disk, so that it stays ignored if it loses its pattern.
func (s *Rules) NoteIgnored(path string, isDir bool, known RuleRecords) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if dir, _ := merkle.SplitPath(path); dir == "" || !s.ignored(dir, true) {
		stickyRules{s, known}.note(path, isDir)
	}
}

// note records a path on the disk if a pattern ignores it. It reports whether anything does.
func (s stickyRules) note(path string, isDir bool) (ignored bool) {
	by, ignored := s.match(path, isDir)
	switch kind, dir := s.kindOf(by.Source); {
	case !ignored, s.isOwnInvalid(by):
	case by == stayRule:
		if p := s.seen.byPath[path]; p != nil {
			s.seen.note(path, isDir, p.stays)
			if p.stays {
				s.noteInode(path, by)
			}
		}
	case kind != nil && kind.unread[dir]: // only the user who has made the file can have relied on it
		if _, wasRead := kind.last.Find(dir); !wasRead && s.seen.byPath[path] == nil && s.known.IsMadeHere(by.Source) {
			s.seen.note(path, isDir, false)
		}
	case by.Line > 0 && by.Source != oursSource && !strings.HasSuffix(by.Source, MarkerPath):
		s.seen.note(path, isDir, false)
		s.noteInode(path, by)
	}
	return ignored
}

// noteAll records what is ignored below a directory. Call it before a peer's change takes effect there: no scan or
// event may have shown the newest files yet.
func (s stickyRules) noteAll(top string) {
	s.walk(top, func(path string, isDir bool) bool { return !s.note(path, isDir) })
}

// walk visits the paths on the disk below top, level by level. It enters a directory if visit returns true.
func (s *Rules) walk(top string, visit func(path string, isDir bool) bool) {
	for dirs := []string{top}; len(dirs) > 0; dirs = dirs[1:] {
		entries, _ := s.root.ReadDir(cmp.Or(dirs[0], ".")) // a scan reports one that cannot be read
		for _, e := range entries {
			path := merkle.Join(dirs[0], e.Name)
			if isDir := s.root.KindAt(path, e) == safefs.Dir; !IsOurs(path) && !s.mountAbove(path) && visit(path, isDir) && isDir {
				dirs = append(dirs, path)
			}
		}
	}
}

// isRecorded reports whether a path, or a directory above it, is recorded as ignored.
func (s *Rules) isRecorded(path string) bool {
	for path != "" && s.seen.byPath[path] == nil {
		path, _ = merkle.SplitPath(path)
	}
	return path != ""
}

// isExposed reports whether only its own record keeps a path ignored.
func (s *Rules) isExposed(p *ignoredPath) bool {
	if by, _ := s.match(p.path, p.isDir); by != stayRule {
		return false
	}
	dir, _ := merkle.SplitPath(p.path)
	return dir == "" || !s.matcher.Ignored(dir, true)
}

// settle decides on the exposed paths below dir, after a change that was no act on this machine. It reports whether
// any is no longer ignored.
func (s stickyRules) settle(dir string) (released bool) {
	for _, p := range s.seen.below(dir) {
		if !p.stays && s.isExposed(p) {
			released = s.keep(p.path) || released
		}
	}
	return released
}

// Settle decides on the paths that have lost their patterns unnoticed. It reports whether any is released.
func (s *Rules) Settle(known RuleRecords) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return stickyRules{s, known}.settle("")
}

// keep keeps a path ignored that was until now. In a directory that is synced or has tracked files, it decides for each
// name. It reports whether the path itself is no longer ignored.
func (s stickyRules) keep(path string) (released bool) {
	info, err := s.root.Lstat(path)
	isDir := info.Kind == safefs.Dir
	if err != nil || IsOurs(path) {
		return false
	}
	if by, ignored := s.match(path, isDir); ignored && by != stayRule {
		s.note(path, isDir)
		return false
	}
	if !s.known.IsAsSynced(path, info) && !(isDir && s.usesGit && s.layer.Tracks(path, true)) {
		s.stay(path, isDir)
		return false
	}
	s.release(path)
	entries, _ := s.root.ReadDir(path) // a file has none
	for _, e := range entries {
		s.keep(merkle.Join(path, e.Name))
	}
	return true
}

// stay marks a path on the disk as kept.
func (s *Rules) stay(path string, isDir bool) {
	s.seen.note(path, isDir, true)
	s.noteInode(path, stayRule)
	s.matcher.Forget(path)
	s.kept = true
}

// SaveKept is Save if a peer's change has exposed a path. After a crash, that change could otherwise
// pass for a part of the user's next edit.
func (s *Rules) SaveKept() {
	s.mu.Lock()
	kept := s.kept
	s.kept = false
	s.mu.Unlock()
	if kept {
		_ = s.Save() // the owner's next call reports a failure
	}
}

func (s *Rules) release(path string) {
	if info, err := s.root.Lstat(path); err == nil {
		s.inodes.remove(info.Inode)
	}
	s.seen.remove(s.seen.byPath[path])
	s.matcher.Forget(path)
}

// releaseEdited releases those of some paths below dir that a user's edit of its rules has exposed, and those
// that a new negated pattern matches. It reports whether there were any.
func (s *Rules) releaseEdited(paths []*ignoredPath, dir string, before, after *ignore.File) (released bool) {
	var negated []string
	old := positions(strings.Split(before.Text(), "\n"))
	for line := range strings.SplitSeq(after.Text(), "\r\n") {
		line = strings.TrimLeft(line, "\n")
		if _, known := old[line]; isNegated(line) && !known {
			negated = append(negated, line)
		}
	}
	added := ignore.New(ignore.Parse("", ownText(negated)), func(string) *ignore.File { return nil })
	for _, p := range paths {
		by, _ := added.Match(strings.TrimPrefix(p.path[len(dir):], "/"), p.isDir)
		if p.path != dir && (!p.stays || by.Negated) && s.isExposed(p) {
			s.release(p.path)
			released = true
		}
	}
	return released
}

// followIndex applies the rule to the paths that have entered an index. local says that a program here has just changed
// that, and foreign that it is another machine's. With neither it is only new to the rules.
func (s stickyRules) followIndex(news worktree.Changes, local, foreign bool) {
	for _, path := range news.Paths {
		if !s.layer.Tracks(path, false) {
			continue
		}
		for end := range len(path) + 1 {
			if end < len(path) && path[end] != '/' {
				continue
			}
			switch p := s.seen.byPath[path[:end]]; {
			case !local && (foreign && end == len(path) || p != nil && s.isExposed(p)):
				s.keep(path[:end])
			case !local || p == nil || !s.isExposed(p):
			case !p.stays, !p.isDir && !news.First: // the first index of a renamed project is no act of tracking
				s.release(p.path)
			case p.isDir && !news.First:
				s.keep(p.path)
			}
		}
	}
}

// releaseAt releases the kept paths at and below target, and returns how many those were.
func (s *Rules) releaseAt(target string) (n int) {
	for _, p := range s.seen.below(target) {
		if s.isExposed(p) {
			s.release(p.path)
			if info, err := s.root.Lstat(p.path); err == nil {
				s.trashed[p.path] = info.Inode
			}
			n++
		}
	}
	return n
}

const (
	stayCause    = "it stays ignored without a pattern, because it was ignored before a rename, a checkout or another machine's change"
	trashedCause = "it stays ignored, because it was not synced before it was moved to the trash"
	missingCause = "it is missing, and its patterns still apply on this machine"
	sharedCause  = "other machines sync this path, but it stays ignored here, because it was ignored before"
)

// toSend begins each remedy whose command would send an ignored path, so that nobody runs it only to end a message.
const toSend = "to send it to the other machines: "

// releaseCommand returns the command that ends the ignoring of a path.
func (s *Rules) releaseCommand(path string) string {
	return "resonate ignore remove " + quote.ShellWord("/"+path) + " -dir " + quote.ShellWord(s.root.Name())
}

// Notes explains what is ignored, or synced, although the patterns in the folder do not say so.
func (s *Rules) Notes(tree *merkle.Tree) (notes []RuleNote) {
	s.mu.Lock()
	defer s.mu.Unlock()
	notes = slices.Concat(s.stoppedTrashes(tree), s.caseNotes(tree), s.spared.notes())
	for _, kind := range s.kinds() {
		for _, dir := range slices.Sorted(maps.Keys(kind.missing)) {
			if dir != "" && !tree.Get(dir).IsDir() { // it was deleted with its directory, so nobody misses what is left
				continue
			}
			file := merkle.Join(dir, kind.name)
			notes = append(notes, RuleNote{Path: file, Cause: missingCause, Remedy: "to send what they ignore to the other machines: " + s.releaseCommand(file)})
		}
	}
	for _, path := range slices.Sorted(maps.Keys(s.seen.staying)) {
		p := s.seen.staying[path]
		switch bin, _ := appfiles.TrashOf(path); {
		case bin.Certain || p == nil || !s.isExposed(p): // nobody misses what is in a trash
		case tree.Get(path).Live():
			notes = append(notes, RuleNote{Path: path, Cause: sharedCause, Remedy: toSend + s.releaseCommand(path), Warn: true})
		case s.seen.exists(path):
			notes = append(notes, RuleNote{Path: path, Cause: stayCause, Remedy: toSend + s.releaseCommand(path)})
		}
	}
	return notes
}

// WhyStays explains why a path is ignored without a pattern in the folder, or returns "".
func (s *Rules) WhyStays(path string, isDir bool) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	by, ignored := s.match(path, isDir)
	_, inTrash := appfiles.TrashOf(path)
	switch kind, dir := s.kindOf(by.Source); {
	case by == stayRule && inTrash:
		return trashedCause
	case by == stayRule:
		return stayCause
	case ignored && kind != nil && kind.isMissing(dir):
		return "it stays ignored by the pattern " + by.Pattern + " of " + by.Source + ", although that file is missing"
	}
	return ""
}
