package folder

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"resonate/beneath"
	"resonate/control"
	"resonate/ignore"
	"resonate/internal/files/gitignore"
	"resonate/internal/leaf/quote"
	"resonate/merkle"
)

// A rule file can vanish although nobody wants its files sent, as in a checkout of an older commit. If it alone ignored
// something on this disk, its last known rules are kept until it returns, or until the user removes them. Each node
// decides that for its own disk, and the deletion of the file is synced like any other.

// lastRulesFile, in the state directory, holds the last known rules.
const lastRulesFile = "rule-files"

// recall returns the last known rules of a directory that has no rule file, or nil. The caller holds the mutex.
func (s *ruleFiles) recall(dir string) *ignore.File {
	last, ok := s.last.Find(dir)
	if !ok {
		return nil
	}
	if !s.isMissing(dir) {
		s.missing[dir] = merkle.Join(dir, s.name) // an invalid example, so that a real one is searched
	}
	file, _ := ignore.Read(merkle.Join(dir, s.name), []byte(last.Text))
	return file
}

func (s *ruleFiles) isMissing(dir string) bool {
	_, is := s.missing[dir]
	return is
}

// remember records the rules that a directory's file has. The caller holds the mutex.
func (s *ruleFiles) remember(dir string, file *ignore.File) {
	delete(s.missing, dir)
	if _, name := merkle.SplitPath(file.Source()); isVersionOf(s.name, name) {
		s.last.Put(dir, file.Text(), false)
	} else if file.Len() == 0 {
		s.last.Remove(dir)
	}
}

// keepOrDrop decides on the rules of a directory that has no rule file, and reports whether they have changed. The
// caller holds the mutex.
func (s *ruleFiles) keepOrDrop(dir string) (changed bool) {
	changed = s.use(dir, s.recall(dir))
	last, ok := s.last.Find(dir)
	if ok && !last.Kept {
		s.missing[dir] = s.findProtected(dir)
	}
	if ok && (last.Kept || s.missing[dir] != "") {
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
		others.SetFallback(gitignore.New(remaining(s.shared), remaining(s.git), s.trees).Rule)
	}
	return !others.Ignored(path, isDir)
}

// protectsOnDisk is protects for a path that has to exist, and to be no empty directory.
func (s *ruleFiles) protectsOnDisk(dir, path string) bool {
	info, err := s.root.Lstat(path)
	if err != nil || IsOurs(path) || !s.protects(dir, path, info.Kind == beneath.Dir) {
		return false
	}
	entries, err := s.root.ReadDir(path)
	return err != nil || len(entries) > 0
}

// findProtected returns a path on the disk that only the rules of dir ignore, or "". The caller holds the mutex.
func (s *ruleFiles) findProtected(dir string) string {
	for dirs := []string{dir}; len(dirs) > 0; dirs = dirs[1:] {
		entries, _ := s.root.ReadDir(cmp.Or(dirs[0], ".")) // a scan reports one that cannot be read
		for _, e := range entries {
			path := merkle.Join(dirs[0], e.Name)
			isDir := s.root.KindAt(path, e) == beneath.Dir
			switch ignored := s.ignored(path, isDir); {
			case ignored && s.protectsOnDisk(dir, path):
				return path
			case !ignored && isDir && !IsOurs(path):
				dirs = append(dirs, path)
			}
		}
	}
	return ""
}

// noteIgnored gives a missing rule file an example, if it has none. The caller holds the mutex.
func (s *Rules) noteIgnored(path string, isDir bool, by ignore.Rule) {
	dir, _ := merkle.SplitPath(by.Source)
	for _, kind := range s.kinds() {
		if example, missing := kind.missing[dir]; missing && example == "" && kind.protects(dir, path, isDir) {
			kind.missing[dir] = path
		}
	}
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

// Missing returns a problem for each missing rule file that keeps a path ignored, on this disk or in the tree.
func (s *Rules) Missing(tree *merkle.Tree) (problems []control.Problem) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append(s.shared.problems(tree), s.git.problems(tree)...)
}

func (s *ruleFiles) problems(tree *merkle.Tree) (problems []control.Problem) {
	for _, dir := range slices.Sorted(maps.Keys(s.missing)) {
		if s.missing[dir] = s.example(dir, tree); s.missing[dir] != "" {
			file := merkle.Join(dir, s.name)
			cause := fmt.Sprintf("it is missing, and the paths that it ignored stay ignored, such as %s", s.missing[dir])
			problems = append(problems, control.Problem{Path: file, Cause: cause, Remedy: missingRemedy(file)})
		}
	}
	return problems
}

// example returns a path that the missing rule file of dir keeps ignored, or "". It searches only if the last example
// has become invalid.
func (s *ruleFiles) example(dir string, tree *merkle.Tree) string {
	inTree := func(path string, e *merkle.Entry) bool { return e.Live() && s.protects(dir, path, e.IsDir()) }
	if last := s.missing[dir]; last == "" || s.protectsOnDisk(dir, last) || inTree(last, tree.Get(last)) {
		return last
	}
	if path := s.findProtected(dir); path != "" {
		return path
	}
	for path, e := range tree.All(dir) {
		if inTree(path, e) {
			return path
		}
	}
	return ""
}

// MissingRemedy returns what the user can do if the rules of a missing file ignore a path, and otherwise "".
func (s *Rules) MissingRemedy(path string, isDir bool) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	by, ignored := s.match(path, isDir)
	if kind, dir := s.kindOf(by.Source); ignored && kind != nil && kind.isMissing(dir) {
		return missingRemedy(by.Source)
	}
	return ""
}

func missingRemedy(file string) string {
	return "restore the rule file; or, to sync what it ignored: resonate ignore remove " + quote.ShellWord("/"+file)
}

// removeKept removes the kept rules of the missing files that patterns name, and returns how many rules those had.
// It also releases and counts the named paths that have stayed ignored after a rename.
func (s *Rules) removeKept(patterns []string) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	unescape := strings.NewReplacer(`\\`, `\`, `\`, "")
	for _, p := range without(patterns, s.own) {
		for _, file := range []string{p, unescape.Replace(p)} {
			n += s.releaseMoved(strings.Trim(file, "/")) + s.releaseExposed(strings.Trim(file, "/"))
			kind, dir := s.kindOf(strings.TrimPrefix(file, "/"))
			if kind == nil {
				continue
			}
			if v, _ := kind.read(dir); v.absent {
				n += kind.recall(dir).Len()
				kind.remember(dir, nil)
				kind.use(dir, nil)
				delete(kind.saves, dir)
			}
		}
	}
	return n
}

// Unsaved reports whether Save has something to write.
func (s *Rules) Unsaved() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.shared.last.Unsaved() || s.git.last.Unsaved() || s.trees.Unsaved() || s.seen.due() || s.exposed.due() || s.binds.due()
}

// Save stores the last known rules, ignored paths and bind mounts. Other methods do not wait for it.
func (s *Rules) Save() error {
	return errors.Join(s.shared.last.Save(), s.git.last.Save(), s.trees.Save(), s.saveList(&s.exposed.stateList, s.exposed.lines),
		s.saveList(&s.seen.stateList, s.seen.lines), s.saveList(&s.binds.stateList, s.binds.lines))
}

// Prune forgets the rules and ignored paths of deleted directories. Call it after each scan of the whole folder.
func (s *Rules) Prune() {
	s.shared.last.Prune()
	s.git.last.Prune()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen.prune()
	s.exposed.prune()
	s.trees.Prune()
}
