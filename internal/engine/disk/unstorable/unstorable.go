// Package unstorable finds the names that a disk cannot store, and keeps the contents of such files.
//
// This disk may be unable to store a synced name. The file system either refuses the name, or treats it as another that
// exists (FOO and foo, or the two forms of an accented letter). The node calls such an entry unstorable. It adds it to
// the tree like any other, so that all trees become equal, but does not create the file. It notes that in the record,
// and reports a problem. A symbolic link on a disk without such links is unstorable too. The content is set aside in a
// directory from which the node serves it to peers, and puts it in place once the name is free. Each node decides for
// itself which of two clashing names is on its disk. It never publishes a change of an unstorable path, because a file
// that is not on disk cannot change.
//
// IsReserved decides when an unstorable name may take the place of its twin.
package unstorable

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"resonate/internal/engine/disk/probe"
	"resonate/internal/engine/disk/tempfiles"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/sys/errkind"
)

// A Store belongs to a replica's loop.
type Store struct {
	folder  *folder.Folder
	root    *safefs.Root
	catalog *catalog.Catalog
	temps   *tempfiles.Manager
	offDisk func(path string) bool

	folds          bool                 // the file system treats different spellings as one name
	refuses        bool                 // it refuses some names
	noLinks        bool                 // it has no symbolic links
	noOutwardLinks bool                 // see probe.Limits
	suspected      map[string]bool      // names that it may refuse although they look plain
	reserved       map[string]time.Time // until when: see IsReserved
	contents       map[merkle.Hash]bool // what is set aside
	cluttered      bool                 // some of that may not be needed any more
}

// New returns an empty Store. offDisk reports whether the replica knows of nothing on the disk at a path.
func New(f *folder.Folder, cat *catalog.Catalog, t *tempfiles.Manager, offDisk func(path string) bool) *Store {
	return &Store{
		folder: f, root: f.Root, catalog: cat, temps: t, offDisk: offDisk,
		suspected: make(map[string]bool), reserved: make(map[string]time.Time), contents: make(map[merkle.Hash]bool),
	}
}

// Folds reports whether the file system treats different spellings as one name.
func (s *Store) Folds() bool { return s.folds }

// MayRefuse reports whether only a try can tell if the file system accepts a name.
func (s *Store) MayRefuse(name string) bool {
	return s.refuses && (!plainName(name) || s.suspected[name])
}

// LacksSymlinks reports whether this node cannot create symbolic links on the file system.
func (s *Store) LacksSymlinks() bool { return s.noLinks }

// MayLackModes reports whether the file system is not one of Unix. Those without symbolic links seldom store modes.
func (s *Store) MayLackModes() bool {
	return s.noLinks || s.folder.Modeless() || s.root.Limits().NoModes || s.root.RefusesChmod()
}

// Has reports whether a content is set aside.
func (s *Store) Has(content merkle.Hash) bool { return s.contents[content] }

// Reserve keeps a name free until a time. A user has renamed or deleted its file, perhaps as one step of a save.
func (s *Store) Reserve(path string, until time.Time) {
	if s.folds {
		s.reserved[path] = until
	}
}

// IsReserved reports whether a user has freed a name so recently that no other spelling may take it. A program that
// writes to the name again would overwrite that other file.
func (s *Store) IsReserved(path string, now time.Time) bool { return now.Before(s.reserved[path]) }

// ForgetFreed drops the names that are no longer reserved.
func (s *Store) ForgetFreed(now time.Time) {
	maps.DeleteFunc(s.reserved, func(path string, _ time.Time) bool { return !s.IsReserved(path, now) })
}

// Changed notes that the set of unstorable paths has changed, so that the next Clear looks for unneeded contents.
func (s *Store) Changed() { s.cluttered = true }

// Explain returns why an unstorable path cannot be on this disk.
func (s *Store) Explain(path string) *NameConflict {
	return cmp.Or(s.Obstacle(path, s.catalog.Tree.Get(path)), &NameConflict{Path: path, Err: probe.ErrRefused})
}

// RefusesKind reports whether e is a symbolic link, and the file system has none, or none with such a target.
func (s *Store) RefusesKind(e *merkle.Entry) bool { return s.linkError(e) != nil }

var errOutwardLink = errors.New(`this file system does not allow a link to an absolute path, or through ".."`)

// linkError returns why e cannot be stored, if it is a symbolic link.
func (s *Store) linkError(e *merkle.Entry) error {
	switch {
	case !e.Live() || e.Kind != merkle.Symlink:
	case s.noLinks:
		return folder.ErrNoSymlinks
	case s.noOutwardLinks && (path.IsAbs(e.Target) || slices.Contains(strings.Split(e.Target, "/"), "..")):
		return errOutwardLink
	}
	return nil
}

// Obstacle returns what keeps the entry e of an absent path off this disk, or nil if it finds nothing.
func (s *Store) Obstacle(path string, e *merkle.Entry) *NameConflict {
	o := s.NameConflict(path)
	if err := s.linkError(e); o == nil && err != nil {
		return &NameConflict{Path: path, Err: err}
	}
	return o
}

// SetLimits gives the store the results of the probes.
func (s *Store) SetLimits(l probe.Limits) {
	s.folds, s.refuses, s.noLinks, s.noOutwardLinks = l.FoldsNames, l.RefusesNames, l.NoSymlinks, l.NoOutwardLinks
}

// ExactNames returns a function that reports whether the file at a path has exactly that spelling. Any goroutine may
// call the function. It is nil if the file system never folds names.
func (s *Store) ExactNames() func(path string) bool {
	if !s.folds {
		return nil
	}
	return func(path string) bool {
		_, err := s.root.Lstat(path)
		return !errors.As(err, new(*safefs.OtherSpelling))
	}
}

// Open lists the contents that are set aside. After an unclean boot it checks each against the hash in its name.
func (s *Store) Open(unclean bool) {
	entries, _ := s.root.ReadDir(folder.UnstorableDir) // what is missing is fetched again
	var buf []byte
	for _, e := range entries {
		b, _ := hex.DecodeString(e.Name)
		if len(b) != len(merkle.Hash{}) {
			continue
		}
		hash := merkle.Hash(b)
		if unclean {
			var found merkle.Hash
			var err error
			if found, buf, err = s.folder.ContentOf(Path(hash), buf); err != nil || found != hash {
				s.temps.RemoveOrRetry("unstorable.remove", Path(hash))
				continue
			}
		}
		s.contents[hash], s.cluttered = true, true
	}
}

// plainName reports whether every file system accepts the name.
func plainName(name string) bool {
	plain := func(c rune) bool {
		return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || strings.ContainsRune("-_. ", c)
	}
	return len(name) <= 100 && !strings.HasSuffix(name, ".") && !strings.HasSuffix(name, " ") &&
		!strings.ContainsFunc(name, func(c rune) bool { return !plain(c) }) && safefs.CheckName(name) == nil
}

// Suspect notes that a path could not be put in place, perhaps because of its name. It returns false if that was
// noted before.
func (s *Store) Suspect(path string) (news bool) {
	for name := range strings.SplitSeq(path, "/") {
		news = news || !s.suspected[name]
		s.suspected[name] = true
	}
	s.refuses = true
	return news
}

// A NameConflict is why a path cannot be on this disk.
type NameConflict struct {
	Path        string // it, or a directory above it
	ClashesWith string // the name that it clashes with; "": the name is refused
	Err         error  // why the name is refused
}

// Cause describes o for the user.
func (o *NameConflict) Cause() string {
	// Windows has the strictest rules, and its file systems bring them to other systems.
	switch named, _ := errors.AsType[*safefs.NameError](errors.Join(o.Err, safefs.CheckWindowsName(path.Base(o.Path)))); {
	case o.ClashesWith != "":
		return fmt.Sprintf("%s and %s are the same name on this file system", o.Path, o.ClashesWith)
	case errors.Is(o.Err, folder.ErrNoSymlinks), o.Err == errOutwardLink:
		return o.Err.Error()
	case named != nil && !errkind.Is(o.Err, syscall.ENAMETOOLONG):
		return probe.ErrRefused.Error() + ": " + named.Reason
	case errors.Is(o.Err, probe.ErrRespelled):
		return probe.ErrRefused.Error() + ": " + o.Err.Error()
	case errkind.Is(o.Err, syscall.ENAMETOOLONG):
		return probe.ErrRefused.Error() + ": it is too long"
	}
	return probe.ErrRefused.Error()
}

// Remedy returns the advice for the user.
func (o *NameConflict) Remedy() string {
	if errors.Is(o.Err, folder.ErrNoSymlinks) {
		return "replace the link with a copy of its target, or leave it: peers still receive it"
	}
	if o.Err == errOutwardLink {
		return "mount sshfs with -o no_contain_symlinks, or leave it: peers still receive it"
	}
	return "rename it, or leave it: peers still receive it"
}

// NameConflict returns what keeps an absent path off this disk, or nil if it finds nothing.
func (s *Store) NameConflict(path string) *NameConflict {
	if !s.folds && !s.refuses {
		return nil
	}
	var other *safefs.OtherSpelling
	_, lookup := s.root.Lstat(path)
	if errors.As(lookup, &other) && s.offDisk(other.Asked) {
		return &NameConflict{Path: other.Asked, ClashesWith: other.Found}
	}
	named, _ := errors.AsType[*safefs.NameError](lookup) // it may be refused only in its directory, as an alias
	if !s.refuses {
		return nil
	}
	end := -1
	for name := range strings.SplitSeq(path, "/") {
		end += 1 + len(name)
		if named != nil && named.Name == name {
			return &NameConflict{Path: path[:end], Err: named}
		}
		if s.catalog.CurrentDisk(path[:end]).Kind != 0 || !s.MayRefuse(name) {
			continue
		}
		if err := probe.Name(s.folder, s.temps, name, s.folds); err != nil {
			return &NameConflict{Path: path[:end], Err: err}
		}
	}
	return nil
}

// Put moves a fetched temporary file with the given content to the store of unstorable files.
func (s *Store) Put(temp string, content merkle.Hash) error {
	err := s.root.MkdirAll("unstorable.mkdir", folder.UnstorableDir, 0o700)
	if err == nil {
		err = s.root.Move("unstorable.put", temp, Path(content))
	}
	if errors.Is(err, fs.ErrExist) {
		s.temps.RemoveOrRetry("apply.unneeded", temp)
	} else if err != nil {
		return err
	}
	s.contents[content] = true
	return nil
}

// Path returns where a content is stored.
func Path(content merkle.Hash) string { return path.Join(folder.UnstorableDir, content.String()) }

// Clear removes the contents that this node no longer needs from the store of unstorable files. The node that wrote
// such a content has it, or the version that displaced it. Call it when no version is on its way in.
func (s *Store) Clear() {
	if !s.cluttered {
		return
	}
	s.cluttered = false
	if len(s.contents) == 0 {
		return
	}
	needed := make(map[merkle.Hash]bool)
	for path, e := range s.catalog.Tree.All("") {
		if e.Live() && e.Kind == merkle.File && s.catalog.CurrentDisk(path).Kind == 0 {
			needed[e.Content] = true
		}
	}
	for content := range s.contents {
		if !needed[content] {
			delete(s.contents, content)
			s.temps.RemoveOrRetry("unstorable.remove", Path(content))
		}
	}
}

// ContentAt returns where the synced content of a path is on this disk, and whether it is there.
func (s *Store) ContentAt(path string, e *merkle.Entry) (string, bool) {
	if s.contents[e.Content] && s.catalog.CurrentDisk(path).Kind == 0 {
		return Path(e.Content), true
	}
	return path, s.catalog.CurrentDisk(path).Kind == merkle.File
}
