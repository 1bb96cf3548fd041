package editors

import (
	"cmp"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/pkg/fs/atime"
	"resonate/watcher"
)

// Most editors read a file and close it, so nothing shows that they have it. Their save is stale if it was made on a
// version before the synced one. A text shows that by itself (texts.go). Access times add the saves after which no
// program has read the synced version, if one had the previous version: that was read here, or the text suggests it
// (lines.go). This evidence is weaker than that of replaced.go, so a stale save is never merged.

// Bounds of the list of arrivals. The oldest lose their descriptors first, and are then dropped.
const (
	maxArrivals = 4096
	maxFollowed = 256
	maxOlder    = 7 // for each arrival
)

// An arrival is a version that has replaced a file which a program here may have in memory.
type arrival struct {
	path    string
	content merkle.Hash
	placed  int64       // its ctime
	times   atime.Times // as it was put in place

	previous Previous
	wasRead  bool       // a program here has read the previous version, or has saved it after a read
	older    []Previous // what a program may have instead: the last version saved here, and the latest that followed it

	fate    arrivalState
	renamed bool        // a rename has given its name to another file, or taken it away
	watched bool        // it came during this run, so an event would have shown such a rename
	file    *atime.File // nil: it can be found only by its name
}

// Previous is the content that a version replaces.
type Previous struct {
	Content merkle.Hash
	Size    int64
	MTime   int64 // 0 if it is not known
}

// An arrivalState is what is known to have happened to an arrival. The values are stored.
type arrivalState uint8

const (
	untouched   arrivalState = iota
	read                     // before any write
	overwritten              // without a read
	uncertain                // it was overwritten, and may have been read before that
	unfollowed               // its reads are not recorded
)

// arriving returns the arrival of e in the file temp, or nil if no program can have the file that it replaces.
// isFollowed says that replaced.go follows the reads of temp.
func (l *List) arriving(path, temp string, e *merkle.Entry, use Use, isFollowed bool) *arrival {
	if e.Kind != merkle.File || !e.Link.IsZero() || use.Previous.Size == 0 && l.arrivals[path] == nil || !isDocument(path) {
		return nil
	}
	a := &arrival{path: path, content: e.Content, previous: use.Previous, fate: unfollowed, watched: watcher.SeesSaves}
	earlier := l.arrivals[path]
	if earlier != nil && earlier.content != use.Previous.Content {
		earlier = nil
	}
	l.follow(earlier)
	if earlier != nil && earlier.fate == untouched {
		a.previous, a.wasRead, a.older = earlier.previous, earlier.wasRead, earlier.older
	} else {
		a.wasRead = earlier != nil && earlier.fate != unfollowed || l.isLoaded(path) || atime.WasRead(l.Folder.Root, path)
		if earlier != nil {
			if a.older = earlier.candidates(); len(a.older) > maxOlder {
				a.older = slices.Delete(a.older, 1, 2)
			}
		}
	}
	if a.previous.Content == e.Content && len(a.older) == 0 {
		return nil
	}
	if !a.wasRead && use.Bulk && (earlier == nil || earlier.fate == unfollowed) && l.isReceived(path) {
		return a // it is probably unused, and not worth further system calls
	}
	if !isFollowed && a.previous.Content != e.Content {
		if a.file, a.times = atime.Follow(l.Folder.Root, temp); a.file != nil {
			a.fate = untouched
		}
	}
	a.placed = time.Now().Add(-coarsestTick).UnixNano() // until the swap shows it
	l.appendToSaved(stored{arrivals: []arrival{*a}})
	return a
}

// candidates returns the versions that a program may have in memory, the oldest first.
func (a *arrival) candidates() []Previous { return append(slices.Clone(a.older), a.previous) }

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
		all := l.sortedArrivals()
		unread := slices.DeleteFunc(slices.Clone(all), func(a *arrival) bool { return a.wasRead })
		for _, old := range append(unread, all...)[:maxArrivals/8] {
			l.dropArrival(old.path)
		}
	}
	if a.file != nil {
		if len(l.followed) == maxFollowed {
			l.follow(l.followed[0])
			l.followed[0].release()
			l.followed = l.followed[1:]
		}
		l.followed = append(l.followed, a)
	}
	l.arrivals[a.path], l.changed = a, true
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
		if a.file != nil {
			a.release()
			l.followed = slices.DeleteFunc(l.followed, func(other *arrival) bool { return other == a })
		}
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
	if a.fate == untouched && !a.renamed && l.isReplaced(a) && !l.hasGitRun(a.path, a.placed) {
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
			l.Chosen(path)
		} else if a != nil {
			a.renamed, l.changed = true, true
		}
	}
	l.follow(l.arrivals[to])
}

// Chosen notes that the user has chosen the content of a file, to resolve a conflict.
func (l *List) Chosen(path string) {
	l.dropArrival(path)
	l.takeLoaded(path)
}

// Published notes that a local change has given a path this content.
func (l *List) Published(path string, content merkle.Hash) {
	if a := l.arrivals[path]; a != nil && a.content != content && !l.isUnpublishedUpload(path) {
		l.dropArrival(path)
	}
}

// MayBeStale reports whether a save at path would be the first since a peer's version has come.
func (l *List) MayBeStale(path string) bool {
	a := l.arrivals[path]
	return a != nil && l.isSynced(path, a.content)
}

// A Save is a new content of a synced file.
type Save struct {
	Path     string
	Disk     index.Disk
	Content  merkle.Hash
	Reported bool // by an event
	Synced   func() merkle.BlockList
	// Text returns the saved text, or an earlier one of the path. It returns nil if that is binary or not available.
	Text func(content merkle.Hash, size int64) []byte
	// InCopy reports whether a conflict copy of the path has a content.
	InCopy func(content merkle.Hash) bool
}

// IsStale reports whether a save was made on a version before the synced one, and the content of that.
func (l *List) IsStale(s Save) (madeOn merkle.Hash, stale bool) {
	if !l.MayBeStale(s.Path) {
		return madeOn, false
	}
	a, synced := l.arrivals[s.Path], l.Tree.Get(s.Path)
	l.follow(a)
	// A file from before the arrival may be a temporary copy of the previous version, unless it is as old as that.
	predates := s.Disk.MTime < a.placed
	isPutBack := predates && (a.previous.MTime == 0 || s.Disk.MTime <= a.previous.MTime)
	isNewFile := l.isCreatedAgain(a, s)
	if synced.Size == 0 || s.Disk.Size == 0 || isPutBack || isNewFile && l.hasGitRun(s.Path, s.Disk.MTime) ||
		l.BeginsWith(s.Path, s.Synced()) || l.isNotEdited(s, a.previous) {
		return madeOn, false
	}
	candidates := a.candidates()
	texts, base := nearestText(s, synced, candidates)
	stale = texts.editsPrevious(false) || texts.editsPrevious(true) && s.InCopy(candidates[base].Content)
	if stale && s.InCopy(s.Content) { // the user has chosen that version
		return madeOn, false
	}
	// Access times are no evidence against a file that a user or a build tool has put there: only its text is.
	if !stale && !predates && !isNewFile && (a.fate == untouched || a.fate == overwritten) {
		changes := texts.compare()
		stale = changes.missing() || a.wasRead && !changes.included() && !texts.renewsTime(synced.MTime, s.Disk.MTime)
	}
	return candidates[base].Content, stale
}

// WasLastHere reports whether a content is the one that a file had before the versions that have come in since its last
// save. A version that has come in may be a merge, which no program here need have loaded.
func (l *List) WasLastHere(path string, content merkle.Hash) bool {
	a := l.arrivals[path]
	return a != nil && a.candidates()[0].Content == content
}

// nearestText returns the texts of a save, with the candidate from which it differs least as the previous one, and the
// index of that. In doubt it is the latest.
func nearestText(s Save, synced *merkle.Entry, candidates []Previous) (nearest versions, base int) {
	base = len(candidates) - 1
	texts := versions{saved: s.Text(s.Content, s.Disk.Size)}
	if texts.saved == nil {
		return nearest, base
	}
	texts.synced = s.Text(synced.Content, synced.Size)
	least := math.MaxInt
	for i, c := range slices.Backward(candidates) {
		if texts.previous = s.Text(c.Content, c.Size); texts.known() {
			if distance := texts.compare().distance(); distance < least {
				nearest, base, least = texts, i, distance
			}
		}
	}
	return nearest, base
}

// isCreatedAgain reports whether the file of an arrival was deleted and created again, as git and compilers do. Without
// events, that looks like a save by rename, so then only git is recognized.
func (l *List) isCreatedAgain(a *arrival, s Save) bool {
	if a.renamed {
		return false
	}
	born, _ := l.Folder.Root.BirthTime(s.Path) // 0 if the disk cannot tell
	isOtherFile := s.Disk.Inode != a.times.Inode || born > a.placed && born != a.times.Birth
	switch {
	case a.fate == untouched, a.fate == overwritten:
		return isOtherFile && a.fate == untouched
	case !isOtherFile && born != 0:
		return false
	}
	return isOtherFile && a.watched && s.Reported && l.Folder.Volume.StableIDs() || l.hasGitRun(s.Path, s.Disk.MTime)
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

// hasGitRun reports whether git may have checked a file out at a time or later: it has index.lock meanwhile, whose
// removal changes its directory. That may be above the folder. The directory of a linked work tree is not looked for.
func (l *List) hasGitRun(path string, since int64) bool {
	for dir := filepath.Join(l.Folder.Root.Name(), filepath.FromSlash(path)); dir != filepath.Dir(dir); {
		dir = filepath.Dir(dir)
		git := filepath.Join(dir, ".git")
		_, unlocked := os.Lstat(filepath.Join(git, "index.lock"))
		if info, err := os.Stat(git); err == nil {
			return !info.IsDir() || unlocked == nil || info.ModTime().UnixNano() >= since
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
	current = slices.DeleteFunc(current, func(a *arrival) bool { return a.fate == unfollowed })
	for _, a := range slices.Backward(current[:min(len(current), maxFollowed)]) {
		if l.follow(a); a.fate == untouched && !a.renamed {
			if a.file = atime.Open(l.Folder.Root, a.path); a.file != nil {
				l.followed = append(l.followed, a)
			}
		}
	}
}
