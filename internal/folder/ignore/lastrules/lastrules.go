// Package lastrules stores the last known patterns of each rule file in a folder, so that they are at hand when that
// file has vanished, even while no daemon ran. A record follows its directory through renames.
package lastrules

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"

	"resonate/internal/folder/statefile"
	"resonate/pkg/fs/safefs"
)

// A Record describes the rule file of one directory.
type Record struct {
	Text string
	Kept bool // the file has vanished, and its rules stay in effect

	dir   string
	inode uint64 // of dir
	born  int64  // the creation time of dir, or 0
}

// A Store has the records of one folder. It is safe for concurrent use.
type Store struct {
	root  *safefs.Root
	state string
	file  *statefile.File

	mu      sync.Mutex
	byDir   map[string]*Record
	byInode map[uint64]*Record // without the top of the folder; also those whose directory has left its path
	doomed  map[*Record]bool   // those that had left their path at the last Prune
	unsaved bool
	saving  bool
}

// Open reads the records from a file, which need not exist.
func Open(root *safefs.Root, state string, file *statefile.File) (*Store, error) {
	s := newStore(root, state, file)
	if err := file.Load(state, s.parse); err != nil {
		return nil, err
	}
	s.doom()
	return s, nil
}

func newStore(root *safefs.Root, state string, file *statefile.File) *Store {
	return &Store{root: root, state: state, file: file, byDir: make(map[string]*Record), byInode: make(map[uint64]*Record)}
}

func (s *Store) parse(text []byte) error {
	var read Record
	var inPlace bool
	return s.file.ScanText(text, func() {
		r := new(read)
		if inPlace {
			s.byDir[r.dir] = r
		}
		if r.dir != "" {
			s.byInode[r.inode] = r
		}
	}, &read.dir, &read.inode, &read.born, &read.Text, &read.Kept, &inPlace)
}

func (s *Store) text() []byte {
	var lines []string
	for _, r := range slices.AppendSeq(slices.Collect(maps.Values(s.byDir)), maps.Values(s.byInode)) {
		lines = append(lines, fmt.Sprintf(s.file.Format, r.dir, r.inode, r.born, r.Text, r.Kept, s.byDir[r.dir] == r))
	}
	slices.Sort(lines)
	return []byte(strings.Join(slices.Compact(lines), ""))
}

// Unsaved reports whether Save has something to do.
func (s *Store) Unsaved() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unsaved && !s.saving
}

// Save writes the changes. If another call is writing, it leaves them to that one. No method waits for the write.
func (s *Store) Save() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.unsaved && !s.saving {
		text := s.text()
		s.unsaved, s.saving = false, true
		s.mu.Unlock()
		err := s.file.Write(s.state, text)
		s.mu.Lock()
		if s.saving = false; err != nil {
			s.unsaved = true
			return err
		}
	}
	return nil
}

// Put sets the record of a directory that exists.
func (s *Store) Put(dir, text string, kept bool) {
	info, err := s.root.Lstat(cmp.Or(dir, "."))
	if err != nil {
		return
	}
	r := Record{Text: text, Kept: kept, dir: dir, inode: info.Inode, born: s.born(dir)}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.put(r)
}

func (s *Store) put(r Record) {
	if old := s.byDir[r.dir]; old != nil && *old == r {
		return
	}
	s.byDir[r.dir], s.unsaved = &r, true
	if r.dir != "" {
		s.byInode[r.inode] = &r
	}
}

func (s *Store) born(dir string) int64 {
	born, _ := s.root.BirthTime(cmp.Or(dir, ".")) // 0 means unknown
	return born
}

// Find returns the record of a directory: the one that it had under another name, or else that of its path.
func (s *Store) Find(dir string) (_ Record, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.byInode) > 0 && dir != "" {
		info, err := s.root.Lstat(dir)
		if err != nil || info.Kind != safefs.Dir {
			return Record{}, false
		}
		if r := s.byInode[info.Inode]; r != nil && r != s.byDir[dir] && s.hasMoved(r, dir) {
			moved := *r
			moved.dir = dir
			s.put(moved)
		}
	}
	if r := s.byDir[dir]; r != nil {
		return *r, true
	}
	return Record{}, false
}

// hasMoved reports whether dir, which has the inode number of a record, is its directory. Numbers are reused, so
// without a creation time only kept rules follow.
func (s *Store) hasMoved(r *Record, dir string) bool {
	return r.born == s.born(dir) && (r.born != 0 || r.Kept)
}

// Empty reports whether there is no record.
func (s *Store) Empty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.byDir)+len(s.byInode) == 0
}

// HasInode reports whether a record may belong to the directory with that inode number.
func (s *Store) HasInode(inode uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byInode[inode] != nil
}

// Remove removes the record of a directory. If that directory has left its path, Find can still follow it.
func (s *Store) Remove(dir string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.byDir[dir]
	if r == nil {
		return
	}
	delete(s.byDir, dir)
	s.unsaved = true
	if info, err := s.root.Lstat(dir); err == nil && info.Inode == r.inode {
		delete(s.byInode, r.inode)
	}
}

// Prune removes the records of deleted directories. Call it after each scan of the whole folder. A scan may miss a
// directory that is being renamed, so a record lasts until the second call.
func (s *Store) Prune() {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := len(s.byDir) + len(s.byInode)
	maps.DeleteFunc(s.byInode, func(_ uint64, r *Record) bool { return s.doomed[r] })
	maps.DeleteFunc(s.byDir, func(dir string, _ *Record) bool {
		_, err := s.root.Lstat(cmp.Or(dir, "."))
		return errors.Is(err, fs.ErrNotExist)
	})
	s.unsaved = s.unsaved || len(s.byDir)+len(s.byInode) != before
	s.doom()
}

// doom notes the records whose directories have left their paths.
func (s *Store) doom() {
	s.doomed = make(map[*Record]bool)
	for _, r := range s.byInode {
		if s.byDir[r.dir] != r {
			s.doomed[r] = true
		}
	}
}
