package editors

import (
	"cmp"
	"io"
	"maps"
	"slices"
	"time"

	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/pkg/fs/atime"
)

// Most editors read a file and close it, so nothing shows that they have it. Their save is stale if no program has read
// the version that has come since, and one had the previous version: that was read here, or the saved text shows it
// (lines.go). This evidence is weaker than that of replaced.go, so a stale save is never merged.

// Bounds of the list of arrivals. The oldest lose their descriptors first, and are then dropped.
const (
	maxArrivals = 4096
	maxFollowed = 256
)

// An arrival is a version that has replaced a file which a program here may have in memory.
type arrival struct {
	path    string
	content merkle.Hash
	placed  int64       // its ctime
	times   atime.Times // as it was put in place

	previous Previous
	wasRead  bool // a program here has read the previous version, or has saved it after a read

	fate    arrivalState
	renamed bool        // a rename has given its name to another file, or taken it away
	file    *atime.File // nil: it can be found only by its name
}

// Previous is the content that a version replaces.
type Previous struct {
	Content merkle.Hash
	Size    int64
}

// An arrivalState is what is known to have happened to an arrival. The values are stored.
type arrivalState uint8

const (
	untouched   arrivalState = iota
	read                     // before any write
	overwritten              // without a read
	uncertain                // it was overwritten, and may have been read before that
)

// arriving returns the arrival of e in the file temp, or nil if no program can have the file that it replaces.
func (l *List) arriving(path, temp string, e *merkle.Entry, use Use) *arrival {
	if e.Kind != merkle.File || !e.Link.IsZero() || use.Previous.Size == 0 && l.arrivals[path] == nil || !isDocument(path) {
		return nil
	}
	a := &arrival{path: path, content: e.Content, previous: use.Previous}
	earlier := l.arrivals[path]
	if earlier != nil && earlier.content == use.Previous.Content {
		l.follow(earlier)
	} else {
		earlier = nil
	}
	if earlier != nil && earlier.fate == untouched {
		a.previous, a.wasRead = earlier.previous, earlier.wasRead
	} else {
		a.wasRead = earlier != nil || l.isLoaded(path) || atime.WasRead(l.Folder.Root, path)
	}
	isUnused := !a.wasRead && use.Bulk && earlier == nil && l.isReceived(path)
	if isUnused || a.previous.Content == e.Content {
		return nil
	}
	if a.file, a.times = atime.Follow(l.Folder.Root, temp); a.file == nil {
		return nil
	}
	a.placed = time.Now().Add(-coarsestTick).UnixNano() // until the swap shows it
	l.appendToSaved(stored{arrivals: []arrival{*a}})
	return a
}

// isDocument reports whether the name of a file allows that an editor loads and saves it.
func isDocument(path string) bool {
	unit := appfiles.Named(path)
	return unit.Kind != appfiles.Git && unit.Root == path && DocumentOf(path) == ""
}

func (a *arrival) release() {
	a.file.Close()
	a.file = nil
}

// addArrival lists an arrival that is in place.
func (l *List) addArrival(a *arrival) {
	if len(l.arrivals) >= maxArrivals {
		for _, old := range l.sortedArrivals()[:maxArrivals/8] {
			l.dropArrival(old.path)
		}
	}
	if len(l.followed) == maxFollowed {
		l.follow(l.followed[0])
		l.followed[0].release()
		l.followed = l.followed[1:]
	}
	l.arrivals[a.path], l.followed, l.changed = a, append(l.followed, a), true
	l.takeLoaded(a.path) // wasRead has it now
}

// sortedArrivals returns the arrivals, the oldest first.
func (l *List) sortedArrivals() []*arrival {
	return slices.SortedFunc(maps.Values(l.arrivals), func(a, b *arrival) int {
		return cmp.Or(cmp.Compare(a.placed, b.placed), cmp.Compare(a.path, b.path))
	})
}

func (l *List) dropArrival(path string) {
	if a := l.arrivals[path]; a != nil {
		a.release()
		l.followed = slices.DeleteFunc(l.followed, func(other *arrival) bool { return other == a })
		delete(l.arrivals, path)
		l.changed = true
	}
}

// dropOutdated releases the files that are no longer in the folder, so that their space is freed.
func (l *List) dropOutdated() {
	for _, a := range slices.Clone(l.followed) {
		if (!l.isSynced(a.path, a.content) || l.Recorded(a.path).Kind != merkle.File) && !l.isUnpublishedUpload(a.path) {
			l.dropArrival(a.path)
		}
	}
}

// follow finds out what has happened to an arrival, which may be nil.
func (l *List) follow(a *arrival) {
	if a == nil || a.fate != untouched {
		return
	}
	file := a.file
	if file == nil {
		file = atime.Open(l.Folder.Root, a.path)
		defer file.Close()
	}
	var now atime.Times
	if file != nil {
		now, _ = file.Times() // else it counts as another file
	}
	written, accessed := now.Modify != a.times.Modify, now.Access != a.times.Access
	switch {
	case now.Inode != a.times.Inode || now.Birth != a.times.Birth:
		a.fate = uncertain
	case accessed && written && now.Access > now.Modify: // a later read hides an earlier one
		a.fate = uncertain
	case accessed:
		a.fate = read
	case written, a.renamed && l.isReplaced(a):
		a.fate = overwritten
	default:
		return
	}
	l.changed = true
}

// isReplaced reports whether another file has the name of an arrival.
func (l *List) isReplaced(a *arrival) bool {
	info, err := l.Folder.Root.Lstat(a.path)
	return err == nil && info.Inode != a.times.Inode
}

// followLast is follow for a node that gets no more events, and is about to release the file. No event will show how
// that was replaced, so it counts as a rename, unless git may have done it.
func (l *List) followLast(a *arrival) {
	if a.fate == untouched && !a.renamed && l.isReplaced(a) && !l.isInWorkTree(a.path) {
		a.renamed = true
	}
	l.follow(a)
}

// noteRenamedArrival is called with each rename. One that puts a conflict copy in place is the user's choice.
func (l *List) noteRenamedArrival(from, to string) {
	_, fromCopy := reconcile.ParseCopy(from)
	_, toCopy := reconcile.ParseCopy(to)
	for _, path := range [...]string{from, to} {
		if a := l.arrivals[path]; fromCopy || toCopy {
			l.dropArrival(path)
			l.takeLoaded(path)
		} else if a != nil {
			a.renamed, l.changed = true, true
		}
	}
	l.follow(l.arrivals[to])
}

// IsUnread reports whether a save at path may be stale.
func (l *List) IsUnread(path string) bool {
	a := l.arrivals[path]
	return a != nil && a.fate != read && l.isSynced(path, a.content)
}

// A Save is a new content of a synced file.
type Save struct {
	Path    string
	Disk    index.Disk
	Content merkle.Hash
	Synced  func() merkle.BlockList
	// Text returns the saved text, or an earlier one of the path. It returns nil if that is binary or not available.
	Text func(content merkle.Hash, size int64) []byte
}

// IsStale reports whether a save was made on the version before the synced one.
func (l *List) IsStale(s Save) bool {
	a := l.arrivals[s.Path]
	if a == nil || !l.isSynced(s.Path, a.content) {
		return false
	}
	l.follow(a)
	size, isOtherFile := l.Tree.Get(s.Path).Size, s.Disk.Inode != a.times.Inode
	switch {
	case a.fate == read, size == 0, s.Disk.Size == 0:
		return false
	case s.Disk.MTime < a.placed: // an older file that a user has put there
		return false
	case isOtherFile && !a.renamed && a.fate == untouched: // it was deleted and created again
		return false
	case l.BeginsWith(s.Path, s.Synced()) || l.isNotEdited(s, a.previous):
		return false
	}
	texts := versions{saved: s.Text(s.Content, s.Disk.Size)}
	if texts.saved != nil {
		texts.previous, texts.synced = s.Text(a.previous.Content, a.previous.Size), s.Text(a.content, size)
	}
	if a.fate == uncertain {
		mayBeCheckout := !a.renamed && a.file == nil && l.isInWorkTree(s.Path)
		return !mayBeCheckout && texts.editsOnlyElsewhere()
	}
	changes := texts.compare()
	losesNothing := func() bool { return changes.included() || texts.renewsTime(l.Tree.Get(s.Path).MTime, s.Disk.MTime) }
	return changes.missing() || a.wasRead && !losesNothing()
}

// maxComparedPrefix is the size in bytes of the largest PDF that isNotEdited reads. It runs on the loop.
const maxComparedPrefix = 16 << 20

// isNotEdited reports whether the format of a saved file shows that no editor has made it from the previous version.
// SQLite reads what it changes, compiled code is always made from its sources, and so is a PDF, unless it has got
// annotations, which are appended.
func (l *List) isNotEdited(s Save, previous Previous) bool {
	file, err := l.Folder.Root.Open(s.Path)
	if err != nil {
		return false
	}
	defer file.Close()
	var header appfiles.Header
	_, _ = file.ReadAt(header[:], 0) // a shorter file has none of these formats
	if !header.IsPDF() {
		return header.IsDatabase() || header.IsCompiled()
	}
	if previous.Size > maxComparedPrefix {
		return false
	}
	blocks, _, err := merkle.Split(io.LimitReader(file, previous.Size), nil)
	return err == nil && (blocks.Root() != previous.Content || s.Disk.Size == previous.Size)
}

// isInWorkTree reports whether a file is in a git checkout. Git deletes a file and creates it again, which only a
// running daemon can tell from a save.
func (l *List) isInWorkTree(path string) bool {
	for path != "" {
		if path, _ = merkle.SplitPath(path); l.exists(merkle.Join(path, ".git")) {
			return true
		}
	}
	return false
}

// resumeArrivals continues with the arrivals of an earlier run, the oldest first.
func (l *List) resumeArrivals(all []arrival) {
	var current []*arrival
	for i := range slices.Backward(all) { // a path may have been appended again
		if a := &all[i]; l.arrivals[a.path] == nil && len(current) < maxArrivals && l.isSynced(a.path, a.content) {
			l.arrivals[a.path], current = a, append(current, a)
		}
	}
	for _, a := range slices.Backward(current[:min(len(current), maxFollowed)]) {
		if l.follow(a); a.fate == untouched && !a.renamed {
			a.file, l.followed = atime.Open(l.Folder.Root, a.path), append(l.followed, a)
		}
	}
}
