package folder

import (
	"fmt"
	"strconv"

	"resonate/internal/control"
	"resonate/internal/folder/ignore"
	"resonate/internal/folder/ignore/gitignore"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/text/quote"
)

// In a folder that this release was the first to share, .gitignore files count until a user decides, by one of the
// lines ignore.IncludeGit and ignore.DisregardGit. Both lines are synced, so one answer holds on all machines. The
// folder's ID says whether it is such a folder.

// maxCounted is how many files Undecided counts, because a directory such as node_modules may have a million.
const maxCounted = 10_000

// GitCountsByDefault reports whether .gitignore files count in a folder unless a rule file says otherwise. They do in
// any directory that is not shared yet.
func GitCountsByDefault(root *safefs.Root) bool {
	text, _ := ReadSmall(root, MarkerPath) // a new folder has none
	m, err := ParseMarker(text)
	return err != nil || !m.Folder.Shared || m.Folder.ID.HasGitDefault()
}

// SetGitDefault follows the ID that the folder has got from a peer, and reports whether the rules have changed. That is
// no act on this machine, so what was ignored stays ignored.
func (s *Rules) SetGitDefault(count bool, known RuleRecords) (changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.layer.ByDefault == count {
		return false
	}
	sticky := stickyRules{s, known}
	sticky.noteAll("")
	s.layer.ByDefault, s.usesGit = count, true
	s.reload("")
	sticky.settle("")
	return true
}

// releaseGitIgnored releases the paths that have stayed ignored since .gitignore files have ceased to count, and
// returns how many those were. The caller holds the mutex.
func (s *Rules) releaseGitIgnored() (n int) {
	before := gitignore.New(func(string) *ignore.File { return nil }, s.git.lastKnown, s.trees, s.spares)
	before.ByDefault = true
	for _, p := range s.seen.below("") {
		if by := before.Rule(p.path, p.isDir); by != nil && !by.Negated && s.isExposed(p) {
			s.release(p.path)
			n++
		}
	}
	return n
}

// undecidedCount is the last result of Undecided. The mutex of Rules guards it.
type undecidedCount struct {
	valid   bool // the rules have not changed since, and no scan of the whole folder has ended
	changes int  // of the recorded paths, at that time
	found   *control.Undecided
}

// Undecided describes the files that stay here only because nobody has decided on .gitignore files, or returns nil. It
// reads their directories again if the rules or the ignored paths have changed, or if recount is set.
func (s *Rules) Undecided(recount bool) *control.Undecided {
	s.mu.Lock()
	last, paths := s.undecided, []*ignoredPath(nil)
	if !s.layer.ByDefault {
		last.found = nil
	} else if recount = recount || !last.valid || last.changes != s.seen.changes; recount {
		paths, last.found = s.seen.below(""), nil
		s.undecided = undecidedCount{true, s.seen.changes, s.undecided.found}
	}
	s.mu.Unlock()
	if !recount {
		return last.found
	}
	found := s.countUndecided(paths)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.undecided.found = found
	return found
}

// countUndecided is Undecided for some recorded paths. It does not hold the mutex while it reads the disk.
func (s *Rules) countUndecided(paths []*ignoredPath) *control.Undecided {
	var u control.Undecided
	for _, p := range paths {
		if u.Files > maxCounted {
			break
		}
		if dir, _ := merkle.SplitPath(p.path); !s.IsUndecided(p.path, p.isDir) || dir != "" && s.Ignored(dir, true) {
			continue
		}
		n := s.countFiles(p.path, maxCounted-u.Files)
		if u.Files += n; n > 0 && u.Path == "" {
			u.Path = p.path
		}
	}
	if u.Files == 0 {
		return nil
	}
	files := strconv.Itoa(u.Files) + " files that git ignores stay"
	if u.More = u.Files > maxCounted; u.More {
		u.Files, files = maxCounted, fmt.Sprintf("more than %d files that git ignores stay", maxCounted)
	} else if u.Files == 1 {
		files = "1 file that git ignores stays"
	}
	u.Cause, u.Remedy = files+" on this machine until you decide", GitAnswers(s.root.Name())
	return &u
}

// GitAnswers returns the two commands that decide on the .gitignore files of the folder top.
func GitAnswers(top string) string {
	dir := " -dir " + quote.ShellWord(top)
	return "to leave such files out for good: resonate ignore -gitignore" + dir +
		" ; to send them to the other machines, also secrets such as .env: resonate ignore -gitignore=false" + dir
}

// IsUndecided reports whether a path is ignored only by a .gitignore that counts by default.
func (s *Rules) IsUndecided(path string, isDir bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	dir, _ := merkle.SplitPath(path)
	by, ignored := s.match(path, isDir)
	kind, _ := s.kindOf(by.Source)
	return ignored && kind == s.git && s.layer.ByDefault && !s.layer.Chosen(dir)
}

// countFiles counts what is not a directory at and below a path. It stops once there are more than limit.
func (s *Rules) countFiles(top string, limit int) (n int) {
	switch info, err := s.root.Lstat(top); {
	case err != nil:
		return 0
	case info.Kind != safefs.Dir:
		return 1
	}
	for dirs := []string{top}; len(dirs) > 0 && n <= limit; {
		dir := dirs[len(dirs)-1]
		dirs = dirs[:len(dirs)-1]
		if info, err := s.root.Lstat(dir); err != nil || !s.Holds(info.Device) {
			continue
		}
		entries, _ := s.root.ReadDir(dir) // what cannot be listed could not be sent either
		for _, e := range entries {
			if path := merkle.Join(dir, e.Name); s.root.KindAt(path, e) == safefs.Dir {
				dirs = append(dirs, path)
			} else {
				n++
			}
		}
	}
	return n
}
