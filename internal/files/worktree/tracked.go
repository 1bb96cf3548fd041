package worktree

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/text/unicode/norm"

	"resonate/beneath"
	"resonate/durable"
	"resonate/internal/files/gitrepo"
)

// maxIndex is the size of the largest index whose names are read: about two million files.
const maxIndex = 256 << 20

// maxLink is the size of the largest file that is read for the path in it.
const maxLink = 4096

// A Set has the work trees of a folder. It stores what each has tracked, to know what git has removed while no daemon
// ran. Only Save and Unsaved are safe for concurrent use.
type Set struct {
	root    *beneath.Root
	state   string
	byTop   map[string]*Tree
	byIndex map[string]*Tree
	awaited map[string]string // the tops of linked work trees, by the files that would lead to their indexes

	saving  sync.Mutex
	mu      sync.Mutex
	unsaved map[string][]string // by file in state
}

// NewSet returns a Set that stores its lists in the directory state. With "" it has none, and must not be saved.
func NewSet(root *beneath.Root, state string) *Set {
	return &Set{
		root: root, state: state, awaited: make(map[string]string),
		byTop: make(map[string]*Tree), byIndex: make(map[string]*Tree), unsaved: make(map[string][]string),
	}
}

// A Tree is a work tree. Its lists are sorted, and have paths from the top of the folder, in Unicode NFC.
type Tree struct {
	Top string

	set     *Set
	index   string
	loaded  bool
	read    beneath.Info // of the index
	ended   time.Time    // when its .git was found missing; zero: it is there
	tracked []string
	left    []string // no longer tracked
	removed []string // those of left that have gone from the disk too, and were not seen since
	news    []string // tracked or untracked since the last call of Changes
}

// At returns the work tree whose top is dir, or nil.
func (s *Set) At(dir string) *Tree {
	index, isTop := IndexOf(s.root, dir)
	if !isTop {
		return nil
	}
	if index == "" {
		index = s.foreignIndex(dir)
	}
	if t := s.byTop[dir]; t == nil || t.index != index {
		s.byTop[dir] = &Tree{Top: dir, set: s, index: index}
	}
	t := s.byTop[dir]
	if !t.ended.IsZero() {
		t.ended, t.read = time.Time{}, beneath.Info{}
	}
	s.byIndex[index] = t
	return t
}

// Former returns the work tree that was seen at dir, where At finds none; or nil. It goes on to track each file until
// that is changed. So the deletion of a project is synced whole, also if it begins with .git.
func (s *Set) Former(dir string) *Tree {
	t := s.byTop[dir]
	if t != nil && t.ended.IsZero() {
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

func (t *Tree) stateFile() string {
	return filepath.Join(t.set.state, fmt.Sprintf("%x", sha256.Sum256([]byte(t.Top))))
}

// Load reads the index, unless that is unchanged. If it is unreadable, the last known paths stay.
func (t *Tree) Load() {
	root := t.set.root
	if !t.loaded && t.set.state != "" {
		stored, _ := durable.ReadFile(t.stateFile()) // without it, peers only keep more files
		t.tracked = strings.FieldsFunc(string(stored), func(r rune) bool { return r == 0 })
	}
	t.loaded = true
	info, err := root.Lstat(t.index)
	if err != nil || info == t.read {
		return
	}
	names, ok := gitrepo.Tracked(func(name string) []byte { return readUpTo(root, path.Join(path.Dir(t.index), name), maxIndex) })
	if !ok {
		return
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !filepath.IsLocal(name) })
	for i, name := range names {
		names[i] = norm.NFC.String(path.Join(t.Top, name))
	}
	t.read = info
	t.track(union(names))
}

// track replaces the tracked paths.
func (t *Tree) track(now []string) {
	added, dropped := without(now, t.tracked), without(t.tracked, now)
	if len(added)+len(dropped) == 0 {
		return
	}
	t.tracked, t.news = now, union(t.news, added, dropped)
	t.left = union(without(t.left, now), dropped)
	t.removed = union(without(t.removed, now), slices.DeleteFunc(dropped, t.exists))
	t.set.mu.Lock()
	defer t.set.mu.Unlock()
	t.set.unsaved[t.stateFile()] = now
}

func (t *Tree) exists(path string) bool {
	_, err := t.set.root.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// Changes returns the paths that have entered or left the index since the last call. A tree that was never loaded has
// none.
func (t *Tree) Changes() (paths []string) {
	if t.loaded {
		t.Load()
	}
	paths, t.news = t.news, nil
	return paths
}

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
	return err == nil && info.Kind != beneath.Dir && info.CTime >= t.ended.UnixNano()
}

// Dropped reports whether a path, or something below it, was seen to leave the index.
func (t *Tree) Dropped(path string) bool { return covers(t.left, norm.NFC.String(path), true) }

// covers reports whether a list has a path, or one in that directory.
func covers(list []string, path string, isDir bool) bool {
	if _, found := slices.BinarySearch(list, path); found || !isDir {
		return found
	}
	i, _ := slices.BinarySearch(list, path+"/")
	return i < len(list) && strings.HasPrefix(list[i], path+"/")
}

func without(list, others []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(path string) bool { return covers(others, path, false) })
}

func union(lists ...[]string) []string {
	all := slices.Concat(lists...)
	slices.Sort(all)
	return slices.Compact(all)
}

// Prune forgets the known work trees whose directories are gone.
func (s *Set) Prune() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for top, t := range s.byTop {
		if top != "" && !t.exists(top) {
			delete(s.byTop, top)
			s.unsaved[t.stateFile()] = nil
		}
	}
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
		for file, list := range lists {
			err = errors.Join(err, store(file, list))
		}
	}
	return err
}

func store(file string, list []string) error {
	if len(list) == 0 {
		return os.RemoveAll(file)
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	return durable.ReplaceFile(file, []byte(strings.Join(list, "\x00")))
}
