package folder

import (
	"errors"
	"strings"

	"resonate/internal/folder/ignore"
	"resonate/internal/folder/ignore/gitignore"
	"resonate/merkle"
)

// A rule file can vanish although nobody wants its files sent, as in a checkout of an older commit. If it alone ignored
// something on this disk, its last known rules are kept until it returns, or until the user removes them. Each node
// decides that for its own disk, and the deletion of the file is synced like any other. These rules also cover
// the files that are made meanwhile, which rules_sticky.go cannot.

// lastKnown returns the last known rules of a directory, or nil.
func (s *ruleFiles) lastKnown(dir string) *ignore.File {
	last, ok := s.last.Find(dir)
	if !ok {
		return nil
	}
	file, _ := ignore.ParseText(merkle.Join(dir, s.name), []byte(last.Text))
	return file
}

// recall is lastKnown for a directory that has no rule file. The caller holds the mutex.
func (s *ruleFiles) recall(dir string) *ignore.File {
	file := s.lastKnown(dir)
	if file != nil {
		s.missing[dir] = true
	}
	return file
}

func (s *ruleFiles) isMissing(dir string) bool { return s.missing[dir] }

// remember records the rules that a directory's file has. The caller holds the mutex.
func (s *ruleFiles) remember(dir string, file *ignore.File) {
	delete(s.missing, dir)
	_, name := merkle.SplitPath(file.Source())
	if !isVersionOf(s.name, name) && file.Len() > 0 {
		return
	}
	text := file.Text()
	if last, _ := s.last.Find(dir); last.Text != text {
		if _, pending := s.edited[dir]; !pending {
			s.edited[dir] = s.lastKnown(dir)
		}
	}
	if text == "" {
		s.last.Remove(dir)
	} else {
		s.last.Put(dir, text, false)
	}
}

// keepOrDrop decides on the rules of a directory that has no rule file, and reports whether they have changed. The
// caller holds the mutex.
func (s *ruleFiles) keepOrDrop(dir string) (changed bool) {
	changed = s.use(dir, s.recall(dir))
	last, ok := s.last.Find(dir)
	if ok && (last.Kept || s.isSparse(dir) || s.protectsAny(dir)) {
		s.last.Put(dir, last.Text, true)
		return changed
	}
	s.remember(dir, nil)
	return s.use(dir, nil) || changed
}

// protects reports whether only the rules of dir keep a path ignored. The caller holds the mutex.
func (s *ruleFiles) protects(dir, path string, isDir bool) bool {
	if _, ignored := s.match(path, isDir); !ignored {
		return false
	}
	remaining := func(kind *ruleFiles) func(string) *ignore.File {
		return func(d string) *ignore.File {
			if kind == s && (d == dir || s.isMissing(d) && len(d) < len(dir)) { // of two missing files, the deeper one counts
				return nil
			}
			return kind.files[d]
		}
	}
	others := s.matcher.WithFiles(remaining(s.shared))
	if s.usesGit {
		layer := gitignore.New(remaining(s.shared), remaining(s.git), s.trees, s.spares)
		layer.ByDefault = s.layer.ByDefault
		others.SetFallback(layer.Rule)
	}
	return !others.Ignored(path, isDir)
}

// protectsAny reports whether only the rules of dir ignore a path on the disk, other than an empty directory. The
// caller holds the mutex.
func (s *ruleFiles) protectsAny(dir string) (found bool) {
	s.walk(dir, func(path string, isDir bool) bool {
		if found || !s.ignored(path, isDir) {
			return !found
		}
		if s.protects(dir, path, isDir) {
			entries, err := s.root.ReadDir(path)
			if found = err != nil || len(entries) > 0; !found {
				s.release(path)
			}
		}
		return false
	})
	return found
}

// NoteDir gives a directory that was renamed without its rule file the rules that it had before.
func (s *Rules) NoteDir(dir string, inode uint64) {
	if !s.shared.last.HasInode(inode) && !s.git.last.HasInode(inode) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, kind := range s.kinds() {
		if kind.files[dir] == nil && kind.last.HasInode(inode) {
			s.reload(dir)
		}
	}
}

// Kept returns the text of the rules that stay in effect although the rule file of dir is missing, or nil. It is for a
// dry run.
func (s *Rules) Kept(dir string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.match(merkle.Join(dir, ignore.Name), false) // loads the directory's rules
	if !s.shared.isMissing(dir) {
		return nil
	}
	if s.shared.keepOrDrop(dir); !s.shared.isMissing(dir) {
		return nil
	}
	return []byte(s.shared.files[dir].Text())
}

// removeKept removes the kept rules of the missing files that patterns name, and returns how many rules those had.
// It also releases and counts the named paths that have stayed ignored.
func (s *Rules) removeKept(patterns []string) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range without(patterns, s.own) {
		if p == ignore.IncludeGit {
			n += s.releaseGitIgnored()
		}
		for _, file := range []string{p, unescapePattern.Replace(p)} {
			n += s.releaseAt(strings.Trim(file, "/"))
			kind, dir := s.kindOf(strings.TrimPrefix(file, "/"))
			if kind == nil {
				continue
			}
			if v, _ := kind.read(dir); v.absent {
				n += kind.recall(dir).Len()
				kind.remember(dir, nil)
				kind.use(dir, nil)
				delete(kind.unread, dir)
				delete(kind.invalid, dir)
				delete(kind.saves, dir)
				delete(kind.edited, dir)
				s.releaseEdited(s.seen.below(dir), dir, nil, nil)
			}
		}
	}
	return n
}

// Unsaved reports whether Save has something to write.
func (s *Rules) Unsaved() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.shared.last.Unsaved() || s.git.last.Unsaved() || s.trees.Unsaved() || s.seen.due() || s.inodes.due() || s.binds.due()
}

// Save stores the last known rules, ignored paths and bind mounts. Other methods do not wait for it.
func (s *Rules) Save() error {
	defer s.updateCopy()
	return errors.Join(s.saveSeen(), s.shared.last.Save(), s.git.last.Save(), s.trees.Save(), s.saveList(&s.binds.stateList, s.binds.lines))
}

// Prune forgets the rules and ignored paths of deleted directories. Call it after each scan of the whole folder.
func (s *Rules) Prune() {
	s.shared.last.Prune()
	s.git.last.Prune()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen.prune()
	s.inodes.prune()
	s.trees.Prune()
	s.undecided.valid = false // ignored directories raise no events
}
