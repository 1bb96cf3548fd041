package editors

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/pkg/fs/atime"
)

// A save has not seen the version that replaced the program's file if one of these holds. Neither depends on how long
// the save takes.
//
//   - It comes in a file that was created before that version was in place, and is renamed over it.
//   - No program has read that version, and the save does not just append to it.

// replaced is a file that got another content while a program had it open.
type replaced struct {
	path     string
	opened   *merkle.Entry // the version that the program has; a tombstone or nil if that was deleted or renamed
	content  merkle.Hash   // what is on the disk now
	inode    uint64
	came     int64 // when the first version for the file came; a save is not older
	byLock   bool  // only a lock file has shown the program
	unlocked bool  // and that was gone at the last look
	since    int64 // when the program's version was replaced, by the clock of the disk

	unread    bool        // it is known that no program has read the content
	savedOver bool        // a program has written it, or renamed a file over it
	times     atime.Times // as it was put in place
	file      *atime.File // nil: what is known stays as it is
}

func (f *replaced) stopLooking() {
	f.file.Close()
	f.file = nil
}

// A Use is what shows that a program has a file in memory.
type Use struct {
	Waited bool      // a version has just waited for it
	Locked bool      // LibreOffice on this machine has its lock file
	Since  time.Time // when the first version came that is not applied yet; zero: this node has made the change

	Previous Previous // what is in the file; zero: there is none
	Bulk     bool     // the version is one of many
}

// coarsestTick is how much earlier than the clock an mtime may be.
const coarsestTick = 2 * time.Second

// A Swap is the replacement of a file that is about to be made.
type Swap struct {
	list    *List
	path    string
	next    *replaced // nil: nothing shows a program
	arrival *arrival  // nil: none can have the file
}

// Replacing is called before the file temp, which has the version e, is put at path. The caller must call Done of
// the result.
func (l *List) Replacing(path, temp string, e *merkle.Entry, use Use) Swap {
	s := Swap{list: l, path: path, next: l.replacing(path, temp, l.Tree.Get(path), e, use)}
	s.arrival = l.arriving(path, temp, e, use, s.next != nil)
	return s
}

func (l *List) replacing(path, temp string, opened, e *merkle.Entry, use Use) *replaced {
	earlier := l.current(path)
	if earlier != nil {
		l.look(earlier)
	}
	isKnown := use.Waited || l.stillOpen[path] || l.wasTakenFrom(path)
	continues := earlier != nil && earlier.unread
	if !continues && !isKnown && !use.Locked {
		return nil
	}
	next := replaced{
		path: path, opened: opened, content: e.Content, byLock: !isKnown,
		came: cmp.Or(use.Since, time.Now()).Add(-coarsestTick).UnixNano(),
	}
	if continues {
		next.opened, next.came, next.since, next.byLock = earlier.opened, earlier.came, earlier.since, earlier.byLock && !isKnown
	}
	isSame := next.opened.Live() && next.opened.Content == e.Content
	if e.Kind != merkle.File || isSame || appfiles.IsDatabase(l.Folder.Root.Open)(temp) { // SQLite reads what it changes
		return nil
	}
	next.file, next.times = atime.Follow(l.Folder.Root, temp)
	next.unread = next.file != nil
	return &next
}

// Done notes the file that is in place, by its inode and ctime. swapped is false if the old one has stayed.
func (s Swap) Done(swapped bool, inode uint64, ctime int64) {
	l, f, a := s.list, s.next, s.arrival
	if swapped {
		l.dropArrival(s.path)
	}
	switch {
	case f != nil && swapped:
		delete(l.stillOpen, f.path)
		f.inode, f.since = inode, cmp.Or(f.since, ctime)
		l.put(f)
		l.appendToSaved(stored{replaced: []replaced{*f}})
	case f != nil:
		f.stopLooking()
	}
	switch {
	case a != nil && swapped:
		a.placed, a.times.Inode = ctime, cmp.Or(a.times.Inode, inode)
		l.addArrival(a)
	case a != nil:
		a.release()
	}
}

func (l *List) put(f *replaced) {
	l.drop(f.path)
	if len(l.replaced) == maxListed {
		oldest := slices.MinFunc(slices.Collect(maps.Values(l.replaced)), func(a, b *replaced) int { return cmp.Compare(a.since, b.since) })
		l.drop(oldest.path)
	}
	l.replaced[f.path], l.changed = f, true
}

func (l *List) drop(path string) {
	if f := l.replaced[path]; f != nil {
		f.stopLooking()
		delete(l.replaced, path)
		l.changed = true
	}
}

// current returns what is known of a path, if the synced version still has that content.
func (l *List) current(path string) *replaced {
	f := l.replaced[path]
	if f == nil || !l.isSynced(path, f.content) {
		return nil
	}
	return f
}

// resume continues with a file of an earlier run. What has happened to it since may well have begun with a read, unless
// that run has seen a save replace it.
func (l *List) resume(f *replaced) {
	l.drop(f.path) // it may have been appended again
	if l.replaced[f.path] = f; f.savedOver {
		return
	}
	if info, err := l.Folder.Root.Lstat(f.path); f.unread && err == nil && info.Inode == f.inode {
		f.file = atime.Open(l.Folder.Root, f.path)
	}
	if f.unread = f.file != nil; f.unread {
		times, err := f.file.Times()
		f.unread = err == nil && times.Access == f.times.Access
	}
	if !f.unread {
		f.stopLooking()
	}
}

// look finds out whether a file has been read. After a write in place, only an earlier read counts.
func (l *List) look(f *replaced) {
	if f.file == nil {
		return
	}
	now, err := f.file.Times()
	written := now.Modify != f.times.Modify
	if written && err == nil {
		f.savedOver, l.changed = true, true
	}
	if read := now.Access != f.times.Access && (!written || now.Access <= now.Modify); read || err != nil {
		f.unread, l.changed = false, true
	}
	if written || !f.unread {
		f.stopLooking()
	}
}

func (l *List) lookAtReplaced() {
	for path, f := range l.replaced {
		if l.current(path) == nil && !l.isUnpublishedUpload(path) || l.hasLeft(f) {
			l.drop(path)
		} else {
			l.look(f)
		}
	}
}

// hasLeft reports whether the lock file of a program was gone at two looks in a row, and it has not saved.
func (l *List) hasLeft(f *replaced) bool {
	before := f.unlocked
	if f.unlocked = f.byLock && !l.exists(OfficeLockFile(f.path)); !before || !f.unlocked {
		return false
	}
	info, err := l.Folder.Root.Lstat(f.path)
	return err == nil && info.Inode == f.inode && info.MTime < f.since
}

// Changed is called as soon as a file is found to differ from its record, before a later read can be mistaken.
func (l *List) Changed(path string) {
	l.follow(l.arrivals[path])
	l.noteSave(path)
	if f := l.replaced[path]; f != nil {
		l.look(f)
	}
}

// MadeOn reports whether the file at path was saved without seeing the synced version, and on which one, if any.
// now is the file, and synced returns the blocks of the synced version.
func (l *List) MadeOn(path string, now index.Disk, synced func() merkle.BlockList) (opened *merkle.Entry, unseen bool) {
	f := l.current(path)
	if f == nil || now.MTime < f.came { // an older file that a user has put there
		return nil, false
	}
	l.look(f)
	if l.isOlderFile(path, now.Inode, f.inode, f.since) || f.unread && !l.BeginsWith(path, synced()) {
		return f.opened, true
	}
	return nil, false
}

// isOlderFile reports whether path has another file than the one that was put there at a time, and one that had been
// created by then. It is false where the disk cannot tell.
func (l *List) isOlderFile(path string, inode, put uint64, at int64) bool {
	if inode == put || !l.Folder.Volume.StableIDs() {
		return false
	}
	born, _ := l.Folder.Root.BirthTime(path)
	return born != 0 && born < at
}

// SavedUnseen notes that a program's save conflicts with another version. The program goes on with its own content, so
// it will not have seen the next version that replaces the file either.
func (l *List) SavedUnseen(path string) { l.noteStillOpen(path) }

func (l *List) noteStillOpen(path string) {
	if len(l.stillOpen) == maxListed {
		clear(l.stillOpen)
	}
	l.stillOpen[path] = true
}

// maxCompared is how many blocks BeginsWith compares at most: the last ones. It runs on the loop.
const maxCompared = 8

// BeginsWith reports whether the file at path begins with a content that is not empty, as after an append.
func (l *List) BeginsWith(path string, blocks merkle.BlockList) bool {
	file, err := l.Folder.Root.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	skipped := max(0, len(blocks)-maxCompared)
	at := blocks[:skipped].Size()
	for _, b := range blocks[skipped:] {
		data := make([]byte, b.Size)
		if _, err := file.ReadAt(data, at); err != nil || merkle.HashBlock(data) != b.Hash {
			return false
		}
		at += int64(b.Size)
	}
	return len(blocks) > 0 && file.Opened().Size > at
}
