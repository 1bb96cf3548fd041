package worktree

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/text/unicode/norm"

	"resonate/internal/folder/ignore"
	"resonate/internal/folder/statefile"
	"resonate/merkle"
	"resonate/pkg/appfiles/gitrepo"
	"resonate/pkg/fs/safefs"
)

// maxIndex is the size of the largest index whose names are read: about two million files.
const maxIndex = 256 << 20

// maxLink is the size of the largest file that is read for the path in it.
const maxLink = 4096

// A Set has the work trees of a folder. It stores what each has tracked, to know what git has removed while no daemon
// ran. Only Save and Unsaved are safe for concurrent use.
type Set struct {
	root    *safefs.Root
	state   string
	byTop   map[string]*Tree
	byIndex map[string]*Tree
	awaited map[string]string // the tops of linked work trees, by the files that would lead to their indexes
	outside map[string]string // by top: the git directory outside the folder that FollowLink has found

	saving  sync.Mutex
	mu      sync.Mutex
	unsaved map[string][]string // by stateKey
}

// NewSet returns a Set that stores its lists in the directory state. With "" it has none, and must not be saved.
func NewSet(root *safefs.Root, state string) *Set {
	return &Set{
		root: root, state: state, awaited: make(map[string]string), outside: make(map[string]string),
		byTop: make(map[string]*Tree), byIndex: make(map[string]*Tree), unsaved: make(map[string][]string),
	}
}

// A Tree is a work tree. Its lists are sorted, and have paths from the top of the folder, in Unicode NFC.
type Tree struct {
	Top string

	set     *Set
	index   string
	outside string // if not "", the absolute path of the git directory, and index is not used
	broken  bool   // the index cannot be read
	loaded  bool
	read    safefs.Info // of the index
	ended   time.Time   // when its .git was found missing; zero: it is there
	tracked []string
	left    []string // no longer tracked
	removed []string // those of left that have gone from the disk too, and were not seen since
	sparse  []string // the .gitignore files that a sparse checkout has left out
	news    Changes  // since the last call of Changes
}

// Changes are those of an index.
type Changes struct {
	Paths  []string // that have entered or left it
	Sparse []string // the .gitignore files that a sparse checkout has taken away or brought back
	First  bool     // nothing was known of it before
}

// At returns the work tree whose top is dir, or nil. A .git that leads to no repository makes none.
func (s *Set) At(dir string) *Tree {
	index, isTop := IndexOf(s.root, dir)
	if !isTop {
		return nil
	}
	var outside string
	if index == "" {
		index, outside = s.foreignIndex(dir), s.outside[dir]
	}
	if t := s.byTop[dir]; t == nil || t.index != index || t.outside != outside {
		s.byTop[dir] = &Tree{Top: dir, set: s, index: index, outside: outside}
	}
	t := s.byTop[dir]
	s.byIndex[index] = t
	if outside == "" && (index == "" || !t.hasIndex() && !isGitDir(s.root, path.Dir(index))) {
		return nil
	}
	if !t.ended.IsZero() {
		t.ended, t.read = time.Time{}, safefs.Info{}
	}
	return t
}

func (t *Tree) hasIndex() bool {
	_, err := t.set.root.Lstat(t.index)
	return err == nil
}

// FollowLink says whether the .git of dir may lead out of the folder, if it is a symbolic link. Only this machine's
// user may cause that.
func (s *Set) FollowLink(dir string, may bool) {
	delete(s.outside, dir)
	dotGit := path.Join(dir, gitrepo.DirName)
	if _, err := s.root.Readlink(dotGit); !may || err != nil {
		return
	}
	target, err := filepath.EvalSymlinks(filepath.Join(s.root.Name(), dotGit))
	if err != nil {
		return
	}
	if root, err := safefs.Open(target); err == nil {
		defer root.Close()
		if isGitDir(root, ".") {
			s.outside[dir] = target
		}
	}
}

// LeavesOut reports whether a sparse checkout keeps a .gitignore off the disk.
func (s *Set) LeavesOut(file string) bool {
	for dir := file; dir != ""; {
		dir, _ = merkle.SplitPath(dir)
		if t := s.byTop[dir]; t != nil && t.ended.IsZero() && covers(t.sparse, norm.NFC.String(file), false) {
			return true
		}
	}
	return false
}

// Unreadable returns the indexes that were needed, and cannot be read.
func (s *Set) Unreadable() (indexes []string) {
	for _, t := range s.byTop {
		if t.broken && t.ended.IsZero() && t.exists(path.Join(t.Top, gitrepo.DirName)) {
			indexes = append(indexes, cmp.Or(t.index, path.Join(t.Top, gitrepo.DirName, gitrepo.IndexName)))
		}
	}
	slices.Sort(indexes)
	return indexes
}

// Former returns the work tree that was seen at dir, where At finds none; or nil. It goes on to track each file until
// that is changed. So the deletion of a project is synced whole, also if it begins with .git.
func (s *Set) Former(dir string) *Tree {
	t := s.byTop[dir]
	if t == nil || !t.loaded {
		return nil
	}
	if t.ended.IsZero() {
		t.ended = time.Now()
	}
	return t
}

// foreignIndex returns the index of a linked work tree that was made where the folder has another path, or "". The
// tree and its entry in the repository name each other, and both names begin with that path.
func (s *Set) foreignIndex(dir string) string {
	dotGit := path.Join(dir, gitrepo.DirName)
	target, ok := strings.CutPrefix(strings.TrimSpace(string(readUpTo(s.root, dotGit, maxLink))), "gitdir: ")
	for entry := target; ok; _, entry, ok = strings.Cut(entry, "/") {
		if !fs.ValidPath(entry) || !strings.Contains(entry, "/worktrees/") {
			continue
		}
		back := path.Join(entry, "gitdir")
		s.awaited[back] = dir
		if strings.TrimSpace(string(readUpTo(s.root, back, maxLink))) == strings.TrimSuffix(target, entry)+dotGit {
			return path.Join(entry, gitrepo.IndexName)
		}
	}
	return ""
}

// WithIndex returns the known work tree whose index a file is, or may lead to; or nil.
func (s *Set) WithIndex(file string) *Tree {
	if top, ok := s.awaited[file]; ok {
		return s.byTop[top]
	}
	return s.byIndex[file]
}

// stateKey returns the key of its file in statefile.GitTracked.
func (t *Tree) stateKey() string { return fmt.Sprintf("%x", sha256.Sum256([]byte(t.Top))) }

// Load reads the index, unless that is unchanged. If it is unreadable, the last known paths stay.
func (t *Tree) Load() {
	if !t.loaded && t.set.state != "" {
		stored := statefile.GitTracked.For(t.stateKey()).Text(t.set.state) // without it, peers only keep more files
		t.tracked = strings.FieldsFunc(stored, func(r rune) bool { return r == 0 })
	}
	t.loaded = true
	root, index := t.set.root, t.index
	if t.outside != "" {
		var err error
		if root, err = safefs.Open(t.outside); err != nil {
			return
		}
		defer root.Close()
		index = gitrepo.IndexName
	}
	info, err := root.Lstat(index)
	if t.broken = err != nil && !errors.Is(err, fs.ErrNotExist); err != nil || info == t.read {
		return
	}
	files, ok := gitrepo.Tracked(func(name string) []byte { return readUpTo(root, path.Join(path.Dir(index), name), maxIndex) })
	if t.broken = !ok; !ok {
		return
	}
	var names, sparse []string
	for _, f := range files {
		if !filepath.IsLocal(f.Name) {
			continue
		}
		name := norm.NFC.String(path.Join(t.Top, f.Name))
		if names = append(names, name); f.LeftOut && path.Base(name) == ignore.GitName {
			sparse = append(sparse, name)
		}
	}
	t.read, sparse = info, union(sparse)
	t.sparse, t.news.Sparse = sparse, union(t.news.Sparse, without(sparse, t.sparse), without(t.sparse, sparse))
	t.track(union(names))
}

// track replaces the tracked paths.
func (t *Tree) track(now []string) {
	added, dropped := without(now, t.tracked), without(t.tracked, now)
	if len(added)+len(dropped) == 0 {
		return
	}
	t.news.First = t.news.First || len(t.tracked) == 0
	t.tracked, t.news.Paths = now, union(t.news.Paths, added, dropped)
	t.left = union(without(t.left, now), dropped)
	t.removed = union(without(t.removed, now), slices.DeleteFunc(dropped, t.exists))
	t.set.mu.Lock()
	defer t.set.mu.Unlock()
	t.set.unsaved[t.stateKey()] = now
}

func (t *Tree) exists(path string) bool {
	_, err := t.set.root.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// Changes returns those since the last call. A tree that was never loaded has none.
func (t *Tree) Changes() (news Changes) {
	if t.loaded {
		t.Load()
	}
	news, t.news = t.news, Changes{}
	return news
}

// TracksIn reports whether git tracks files below a directory. A submodule there does not count.
func (t *Tree) TracksIn(dir string) bool { return hasBelow(t.tracked, norm.NFC.String(dir)) }

// Tracks reports whether git tracks a path, or something in that directory. A file that git has removed counts until
// another takes its name, so that its deletion is synced.
func (t *Tree) Tracks(path string, isDir bool) bool {
	name := norm.NFC.String(path)
	if i, found := slices.BinarySearch(t.removed, name); found && t.exists(path) {
		t.removed = slices.Delete(t.removed, i, i+1)
	}
	if !t.ended.IsZero() {
		if i, found := slices.BinarySearch(t.tracked, name); found && t.changedSinceEnd(path) {
			t.tracked = slices.Concat(t.tracked[:i], t.tracked[i+1:]) // Save may be reading the old list
		}
	}
	return covers(t.tracked, name, isDir) || covers(t.removed, name, isDir)
}

func (t *Tree) changedSinceEnd(path string) bool {
	info, err := t.set.root.Lstat(path)
	return err == nil && info.Kind != safefs.Dir && info.CTime >= t.ended.UnixNano()
}

// Dropped reports whether a path, or something below it, was seen to leave the index.
func (t *Tree) Dropped(path string) bool { return covers(t.left, norm.NFC.String(path), true) }

// covers reports whether a list has a path, or one in that directory.
func covers(list []string, path string, isDir bool) bool {
	if _, found := slices.BinarySearch(list, path); found || !isDir {
		return found
	}
	return hasBelow(list, path)
}

func hasBelow(list []string, dir string) bool {
	i, _ := slices.BinarySearch(list, dir+"/")
	return i < len(list) && strings.HasPrefix(list[i], dir+"/")
}

func without(list, others []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(path string) bool { return covers(others, path, false) })
}

func union(lists ...[]string) []string {
	all := slices.Concat(lists...)
	slices.Sort(all)
	return slices.Compact(all)
}

// IsBare reports whether dir is a repository without a work tree.
func (s *Set) IsBare(dir string) bool {
	return strings.HasSuffix(dir, gitrepo.DirName) && isGitDir(s.root, dir)
}

// Prune forgets the known work trees whose directories are gone.
func (s *Set) Prune() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for top, t := range s.byTop {
		if top != "" && !t.exists(top) {
			delete(s.byTop, top)
			s.unsaved[t.stateKey()] = nil
		}
	}
	maps.DeleteFunc(s.outside, func(top, _ string) bool { return s.byTop[top] == nil })
	maps.DeleteFunc(s.awaited, func(_, top string) bool { return s.byTop[top] == nil })
	maps.DeleteFunc(s.byIndex, func(_ string, t *Tree) bool { return s.byTop[t.Top] != t })
}

// Unsaved reports whether Save has something to write.
func (s *Set) Unsaved() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.unsaved) > 0
}

// Save stores the lists that have changed.
func (s *Set) Save() (err error) {
	if !s.saving.TryLock() { // the other call goes on until all are stored
		return nil
	}
	defer s.saving.Unlock()
	for s.Unsaved() {
		s.mu.Lock()
		lists := maps.Clone(s.unsaved)
		clear(s.unsaved)
		s.mu.Unlock()
		for key, list := range lists {
			if file := statefile.GitTracked.For(key); len(list) == 0 {
				err = errors.Join(err, file.Remove(s.state))
			} else {
				err = errors.Join(err, file.Write(s.state, []byte(strings.Join(list, "\x00"))))
			}
		}
	}
	return err
}
