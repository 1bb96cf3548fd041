// Package editors remembers what a program still has in memory after a peer's change has replaced or renamed its file.
//
// An editor saves by path, and many close the file while they do. A version that has waited for the close then comes
// in just before the save, which has never seen it. No system says which program has made a save, so replaced.go goes
// by evidence in the files. After a rename, the save brings the old name back: renamed.go. A version that has not
// waited may come in during a save, too: unfinished.go. What renames show of a save: saves.go. An editor that
// keeps no file open may save long after a version has come: stale.go and texts.go, and save again: loaded.go.
package editors

import (
	"log/slog"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
)

const (
	maxListed = 256 // of each kind; the oldest are dropped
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
	uploads      map[string]uint64   // see Uploaded
	arrivals     map[string]*arrival
	followed     []*arrival // those with a descriptor, the oldest first
	loaded       []string   // see loaded.go; the oldest first
	inLoaded     map[string]bool
	changed      bool // since it was saved
	appendable   int  // how many more items the saved list takes; 0 until this run has written it
	nextLook     time.Time
}

// New returns an empty List.
func New(c Config) *List {
	return &List{
		Config: c, replaced: make(map[string]*replaced), stillOpen: make(map[string]bool), unfinished: make(map[uint64]openFile),
		wroteLock: make(map[string]bool), unfinishedAt: make(map[string]uint64),
		arrivals: make(map[string]*arrival), inLoaded: make(map[string]bool), uploads: make(map[string]uint64),
	}
}

// CheckFiles follows the files and the programs, and saves the list. isOpen reports whether a program has a file open
// for writing. It returns the renames whose old names this node has just published again.
func (l *List) CheckFiles(now time.Time, isOpen func(path string) bool) (split []Rename) {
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

// Unsaved reports whether CheckFiles has to save the list, and how soon it will.
func (l *List) Unsaved(now time.Time) (time.Duration, bool) { return l.nextLook.Sub(now), l.changed }

// Save looks at the files a last time, for the saves whose events have not come, and saves the list.
func (l *List) Save() {
	l.findFinished()
	for _, a := range l.followed {
		l.followLast(a)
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
