// Package editors remembers what a program still has in memory after a peer's change has replaced or renamed its file.
//
// An editor saves by path, and many close the file while they do. A version that has waited for the close then comes
// in just before the save, which has never seen it. No system says which program has made a save, so replaced.go goes
// by evidence in the files. After a rename, the save brings the old name back: renamed.go. A version that has not
// waited may come in during a save, too: unfinished.go. What renames show of a save: saves.go. An editor that
// keeps no file open may save long after a version has come: stale.go.
package editors

import (
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/encoding/wire"
	"resonate/pkg/fs/durable"
)

const (
	listName  = "editors" // in the state directory
	maxListed = 256       // of each kind; the oldest are dropped
	lookEvery = time.Second
)

// Config has the dependencies of a List.
type Config struct {
	Self   merkle.NodeID
	Folder *folder.Folder
	Tree   *merkle.Tree
	Log    *slog.Logger
	Boot   string // no program outlasts it

	Recorded func(path string) index.Disk
}

// A List belongs to a replica's loop.
type List struct {
	Config
	replaced     map[string]*replaced
	renamed      []Rename            // the oldest first
	wroteLock    map[string]bool     // see WroteLock; false: the file was gone at the last look
	stillOpen    map[string]bool     // see SavedUnseen and LockRemoved
	unfinished   map[uint64]openFile // by inode
	unfinishedAt map[string]uint64   // the inodes of those that have not been renamed
	arrivals     map[string]*arrival
	followed     []*arrival // those with a descriptor, the oldest first
	changed      bool       // since it was saved
	nextLook     time.Time
}

// New returns an empty List.
func New(c Config) *List {
	return &List{
		Config: c, replaced: make(map[string]*replaced), stillOpen: make(map[string]bool), unfinished: make(map[uint64]openFile),
		wroteLock: make(map[string]bool), unfinishedAt: make(map[string]uint64),
		arrivals: make(map[string]*arrival),
	}
}

// Tend follows the files and the programs, and saves the list. isOpen reports whether a program has a file open for
// writing. It returns the renames whose old names this node has just published again.
func (l *List) Tend(now time.Time, isOpen func(path string) bool) (split []Rename) {
	split = l.takeSplit()
	if now.Before(l.nextLook) || len(l.replaced)+len(l.followed)+len(l.renamed)+len(l.wroteLock) == 0 && !l.changed {
		return split
	}
	l.nextLook = now.Add(lookEvery)
	l.lookAtReplaced()
	l.lookAtRenamed(now, isOpen)
	l.lookAtLockFiles()
	l.dropOutdated()
	l.save()
	return split
}

// Unsaved reports whether Tend has to save the list, and how soon it will.
func (l *List) Unsaved(now time.Time) (time.Duration, bool) { return l.nextLook.Sub(now), l.changed }

// Save looks at the files a last time, for the saves whose events have not come, and saves the list.
func (l *List) Save() {
	l.findFinished()
	for _, a := range l.followed {
		l.follow(a)
	}
	for path, f := range l.replaced {
		if info, err := l.Folder.Root.Lstat(path); err == nil && info.Inode != f.inode && l.Folder.Volume.StableIDs() {
			f.savedOver, l.changed = true, true
		}
	}
	l.lookAtReplaced()
	l.save()
}

// Close releases the files.
func (l *List) Close() {
	for _, f := range l.replaced {
		f.stopLooking()
	}
	for _, a := range l.followed {
		a.release()
	}
}

// stored is the stored form of a List. The numbers of the fields are part of the format.
type stored struct {
	replaced []replaced
	renamed  []Rename
	arrivals []arrival // the oldest first
	boot     string    // in which those have come
}

func (s *stored) fields(c *wire.Codec) {
	wire.List(c, 1, &s.replaced, maxListed, func(f *replaced, c *wire.Codec) {
		wire.String(c, 1, &f.path)
		merkle.EntryField(c, 2, &f.opened)
		wire.Array(c, 3, f.content[:])
		wire.Uint(c, 4, &f.inode)
		wire.Fixed(c, 5, &f.since)
		wire.Fixed(c, 6, &f.times.Access)
		wire.Fixed(c, 7, &f.times.Modify)
		wire.Bool(c, 8, &f.unread)
		wire.Fixed(c, 9, &f.came)
		wire.Bool(c, 10, &f.byLock)
		wire.Bool(c, 11, &f.savedOver)
	})
	wire.List(c, 2, &s.renamed, maxListed, func(r *Rename, c *wire.Codec) {
		wire.String(c, 1, &r.Old)
		wire.String(c, 2, &r.New)
	})
	wire.List(c, 3, &s.arrivals, maxArrivals, func(a *arrival, c *wire.Codec) {
		wire.String(c, 1, &a.path)
		wire.Array(c, 2, a.content[:])
		wire.Fixed(c, 3, &a.placed)
		wire.Fixed(c, 4, &a.times.Access)
		wire.Fixed(c, 5, &a.times.Modify)
		wire.Uint(c, 6, &a.times.Inode)
		wire.Fixed(c, 7, &a.times.Birth)
		wire.Array(c, 8, a.previous.Content[:])
		wire.Fixed(c, 9, &a.previous.Size)
		wire.Bool(c, 10, &a.wasRead)
		wire.Uint(c, 11, &a.fate)
		wire.Bool(c, 12, &a.renamed)
	})
	wire.String(c, 4, &s.boot)
}

var listFormat = wire.Format{Err: merkle.ErrFormat}

func (l *List) file() string { return filepath.Join(l.Folder.State, listName) }

func (l *List) save() {
	if !l.changed {
		return
	}
	l.changed = false
	s := stored{renamed: l.renamed, boot: l.Boot}
	for _, a := range l.sortedArrivals() {
		s.arrivals = append(s.arrivals, *a)
	}
	for _, path := range slices.Sorted(maps.Keys(l.replaced)) {
		s.replaced = append(s.replaced, *l.replaced[path])
	}
	if err := durable.ReplaceUnsynced(l.file(), wire.Append(nil, s.fields)); err != nil {
		l.Log.Warn("cannot save the list of files that changed under a program: save and close them before a restart", "cause", err)
	}
}

// Load reads the list of an earlier run.
func (l *List) Load() {
	var s stored
	data, err := durable.ReadFile(l.file())
	if err == nil {
		err = listFormat.Decode(data, s.fields)
	}
	if folder.IgnoreMissing(err) != nil {
		l.Log.Warn("cannot read the list of files that changed under a program: open them again before you save", "cause", err)
		return
	}
	for _, f := range s.replaced {
		l.resume(&f)
	}
	if l.renamed = s.renamed; s.boot == l.Boot {
		l.resumeArrivals(s.arrivals)
	}
}
