// Package postponed stores the versions that wait for an open file, so that they outlast a session or a restart, and
// can be passed on to other peers.
//
// Such a version does not enter the tree. The program with the open file may still write, and its work is made on the
// synced version. Peers are announced the stored version in place of the synced one, as if its author had reached them.
//
// The files of a database fit only each other. So their versions are stored as a set, which is dropped whole as soon as
// one of the files changes here.
package postponed

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"path"
	"slices"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/statefile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/pkg/encoding/wire"
)

// contentDir has the contents, by hash.
const contentDir = folder.StateDir + "/waiting"

// rest is the shortest time between two sets: each is flushed, and their author may write much more often.
const rest = time.Second

// A Version is one file of a set.
type Version struct {
	Path   string
	Entry  *merkle.Entry    // nil: the synced version belongs to the set
	Blocks merkle.BlockList // of the stored content; nil: it needs none

	synced merkle.Hash // of the synced version when the set was stored
}

// A Set has a Version for each of Files.
type Set []Version

// Files returns the paths that are stored together with path: the journals of a database, and then itself. It goes by
// the names alone, since a file may get a journal later.
func Files(path string) []string {
	database := appfiles.Named(path).Root
	return append(appfiles.Journals(database), database)
}

// A Store belongs to a replica's loop.
type Store struct {
	folder *folder.Folder
	tree   *merkle.Tree
	log    *slog.Logger

	sets    map[string]Set // by the path of the database, or of the only file
	changed bool           // since the list was saved
	next    time.Time      // when the next set may be stored
}

// New returns an empty Store.
func New(f *folder.Folder, tree *merkle.Tree, log *slog.Logger) *Store {
	return &Store{folder: f, tree: tree, log: log, sets: make(map[string]Set)}
}

// Replaces reports whether e may stand for the synced version of a path, which may be nil. It has to have seen it,
// unless that is a journal without content, as a program makes when it only opens the database.
func Replaces(path string, e, synced *merkle.Entry) bool {
	return synced == nil || e.Version.Vector.Compare(synced.Version.Vector) == merkle.After || isIdleJournal(path, synced)
}

func isIdleJournal(path string, e *merkle.Entry) bool {
	_, role := appfiles.Of(path, appfiles.ByName)
	return role == appfiles.Journal && (!e.Live() || e.Size == 0)
}

func hashOf(e *merkle.Entry) (h merkle.Hash) {
	if e != nil {
		h = e.Hash()
	}
	return h
}

// isApplied reports whether the tree has a version, or a later one.
func (s *Store) isApplied(v Version) bool {
	synced := s.tree.Get(v.Path)
	return v.Entry == nil || synced != nil && synced.Version.Vector.Covers(v.Entry.Version.Vector)
}

// isDue reports whether some version of a set is still to be applied, and nothing else has changed its files.
func (s *Store) isDue(set Set) (due bool) {
	for _, v := range set {
		synced := s.tree.Get(v.Path)
		if hashOf(synced) != v.synced && !merkle.SameEntry(synced, v.Entry) && !isIdleJournal(v.Path, synced) {
			return false
		}
		due = due || !s.isApplied(v)
	}
	return due
}

// Get returns the stored version of a path, if it has one.
func (s *Store) Get(path string) (Version, bool) {
	if len(s.sets) == 0 {
		return Version{}, false
	}
	set := s.sets[appfiles.Named(path).Root]
	i := slices.IndexFunc(set, func(v Version) bool { return v.Path == path })
	if i < 0 || s.isApplied(set[i]) || !s.isDue(set) {
		return Version{}, false
	}
	return set[i], true
}

// Has reports whether e is the stored version of a path.
func (s *Store) Has(path string, e *merkle.Entry) bool {
	v, ok := s.Get(path)
	return ok && merkle.SameEntry(v.Entry, e)
}

// Newest returns the stored version of a path, or else the synced one, which may be nil.
func (s *Store) Newest(path string) *merkle.Entry {
	v, _ := s.Get(path)
	return cmp.Or(v.Entry, s.tree.Get(path))
}

// Content returns the file in which a content is stored for a path, and its blocks; "" if it is not.
func (s *Store) Content(path string, content merkle.Hash) (string, merkle.BlockList) {
	if v, ok := s.Get(path); ok && v.Blocks != nil && v.Entry.Content == content {
		return fileOf(content), v.Blocks
	}
	return "", nil
}

func fileOf(content merkle.Hash) string { return path.Join(contentDir, content.String()) }

// Sets yields the versions of each set that are still to be applied.
func (s *Store) Sets() iter.Seq[Set] {
	return func(yield func(Set) bool) {
		for _, name := range slices.Sorted(maps.Keys(s.sets)) {
			if set := s.sets[name]; s.isDue(set) && !yield(slices.DeleteFunc(slices.Clone(set), s.isApplied)) {
				return
			}
		}
	}
}

// Paths returns the paths that have a stored version.
func (s *Store) Paths() (paths []string) {
	for set := range s.Sets() {
		for _, v := range set {
			paths = append(paths, v.Path)
		}
	}
	return paths
}

// Rest returns how long the next set has to wait.
func (s *Store) Rest(now time.Time) time.Duration { return s.next.Sub(now) }

// PutContent moves a temporary file into the store. Unless a set with that content follows, PruneAndSave removes it.
func (s *Store) PutContent(temp string, content merkle.Hash, now time.Time) error {
	s.changed, s.next = true, now.Add(rest)
	if err := s.folder.Root.MkdirAll("waiting.mkdir", contentDir, 0o700); err != nil {
		return err
	}
	if err := s.folder.Root.Remove("waiting.remove", fileOf(content)); folder.IgnoreMissing(err) != nil {
		return err
	}
	return s.folder.Root.Move("waiting.put", temp, fileOf(content))
}

// Put adds a set whose contents are in the store. It replaces the earlier set of its files.
func (s *Store) Put(set Set, now time.Time) {
	for i, v := range set {
		set[i].synced = hashOf(s.tree.Get(v.Path))
	}
	s.sets[set.name()], s.changed, s.next = set, true, now.Add(rest)
}

func (set Set) name() string { return set[len(set)-1].Path }

// Drop drops the set that has a version of path.
func (s *Store) Drop(path string) {
	delete(s.sets, appfiles.Named(path).Root)
	s.changed = true
}

// PruneAndSave drops the sets that are no longer due, with their contents, and saves the list.
func (s *Store) PruneAndSave() {
	for name, set := range s.sets {
		if !s.isDue(set) {
			s.Drop(name)
		}
	}
	if !s.changed {
		return
	}
	s.changed = false
	if err := errors.Join(s.save(), s.removeUnneeded()); err != nil {
		s.log.Warn("cannot store the versions that wait for open files: after a restart they are fetched again", "cause", err)
	}
}

func (s *Store) removeUnneeded() error {
	needed := make(map[string]bool)
	for _, set := range s.sets {
		for _, v := range set {
			if v.Blocks != nil {
				needed[fileOf(v.Entry.Content)] = true
			}
		}
	}
	entries, err := s.folder.Root.ReadDir(contentDir)
	if err != nil {
		return folder.IgnoreMissing(err)
	}
	for _, e := range entries {
		if file := path.Join(contentDir, e.Name); !needed[file] {
			err = errors.Join(err, s.folder.Root.Remove("waiting.remove", file))
		}
	}
	if err == nil && len(needed) == 0 {
		err = s.folder.Root.RemoveDir("waiting.remove", contentDir)
	}
	return err
}

// A list is the stored form of the sets. The numbers of the fields are part of the format.
type list []Set

const maxListed = 1 << 20

func (l *list) fields(c *wire.Codec) {
	wire.List(c, 1, (*[]Set)(l), maxListed, func(set *Set, c *wire.Codec) {
		wire.List(c, 1, (*[]Version)(set), maxListed, func(v *Version, c *wire.Codec) {
			wire.String(c, 1, &v.Path)
			merkle.EntryField(c, 2, &v.Entry)
			merkle.BlocksField(c, 3, &v.Blocks)
			wire.Array(c, 4, v.synced[:])
		})
	})
}

func (s *Store) save() error {
	if len(s.sets) == 0 {
		return statefile.Waiting.Remove(s.folder.State)
	}
	l := list(slices.Collect(maps.Values(s.sets)))
	return statefile.Waiting.Write(s.folder.State, wire.Append(nil, l.fields))
}

// Load reads the sets of an earlier run. The tree must be loaded. What is damaged is left out, and fetched again. The
// contents are not flushed, so they are verified after an unclean boot.
func (s *Store) Load(unclean bool) {
	var l list
	err := statefile.Waiting.LoadMessage(s.folder.State, l.fields)
	_, noDir := s.folder.Root.Lstat(contentDir)
	if s.changed = statefile.Waiting.Exists(s.folder.State) || noDir == nil; err != nil {
		s.log.Warn("cannot read the versions that wait for open files: they are fetched again", "cause", err)
		return
	}
	for _, set := range l {
		if err := s.check(set, unclean); err != nil {
			s.log.Debug("dropped a version that waited for an open file", "cause", err)
			continue
		}
		s.sets[set.name()] = set
	}
}

func (s *Store) check(set Set, read bool) error {
	isAt := func(v Version, path string) bool { return v.Path == path && folder.Allowed(path) == nil }
	if len(set) == 0 || !slices.EqualFunc(set, Files(set.name()), isAt) {
		return errors.New("invalid paths")
	}
	for _, v := range set {
		if v.Blocks == nil {
			continue
		}
		if v.Entry == nil {
			return fmt.Errorf("%s: content without a version", v.Path)
		}
		file, found := fileOf(v.Entry.Content), v.Entry.Content
		info, err := s.folder.Root.Lstat(file)
		if err == nil && read {
			found, _, err = s.folder.ContentOf(file, nil)
		}
		if err != nil || info.Size != v.Entry.Size || found != v.Entry.Content {
			return fmt.Errorf("%s: its content is missing or damaged", v.Path)
		}
	}
	return nil
}
