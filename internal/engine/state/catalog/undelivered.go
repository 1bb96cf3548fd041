package catalog

import (
	"encoding/binary"
	"hash/fnv"
	"maps"
	"slices"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// undelivered counts the entries that this node has made, and that no other is known to have. It follows each change of
// the tree, so a status needs no walk. Directories and notes do not count, nor do deletions of paths that no peer had.
type undelivered struct {
	self merkle.NodeID
	tree *merkle.Tree

	known   merkle.Stamp // another tree has all changes up to here, which is enough for a deletion
	deleted tally        // after known

	lifetimes lifetimes
	holders

	stored     merkle.Stamp    // another disk has all files up to here, except for leftOut
	live       tally           // after stored
	leftOut    map[fileKey]int // with the number of entries
	leftOutSum int
	whole      merkle.Stamp // leftOut has nothing up to here

	examples   map[string]bool // paths that count, at most maxExamples
	incomplete bool            // others may count too

	state   string // the directory of the file with stored and the keys of leftOut
	changed bool   // since it was written
	saved   time.Time
}

// A fileKey identifies a version of a file. Files that were published together have the same stamp.
type fileKey struct {
	stamp merkle.Stamp
	path  uint64 // its hash
}

func keyOf(path string, e *merkle.Entry) fileKey { return fileKey{e.Version.Stamp, hashOf(path)} }

func hashOf(path string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(path))
	return h.Sum64()
}

// restore applies the saved state to the loaded tree.
func (u *undelivered) restore(state string) {
	u.load(state)
	u.live.dropUpTo(u.stored)
	u.holders.load(state, u.stored > 0)
	u.lifetimes.load(state)
	for _, life := range u.lifetimes.byPath {
		if life.deleted {
			u.deleted.add(life.last, -1)
		}
	}
	u.dropKnownLifetimes()
	u.dropDeliveredExamples()
	u.incomplete = true
	if len(u.leftOut) == 0 {
		return
	}
	for path, e := range u.tree.All("") {
		if e.Live() && e.Version.Stamp <= u.stored {
			u.count(path, e, 1)
		}
	}
}

// load reads the file. An earlier release has none, and what all members know then counts as stored. If it is damaged,
// nothing does, until a peer has been asked.
func (u *undelivered) load(state string) {
	u.state, u.leftOut = state, make(map[fileKey]int)
	if !statefile.Undelivered.Exists(state) {
		u.stored, u.changed = u.known, true
	}
	b, ok := statefile.Undelivered.Checked(state)
	if !ok || len(b)%16 != 8 {
		return
	}
	u.stored = merkle.Stamp(binary.BigEndian.Uint64(b))
	for b = b[8:]; len(b) > 0; b = b[16:] {
		u.leftOut[fileKey{merkle.Stamp(binary.BigEndian.Uint64(b)), binary.BigEndian.Uint64(b[8:])}] = 0
	}
}

func (u *undelivered) save() {
	if u.state == "" || !u.changed && !u.lifetimes.changed {
		return
	}
	u.saved = time.Now()
	if u.lifetimes.save(); !u.changed {
		return
	}
	b := binary.BigEndian.AppendUint64(nil, uint64(u.stored))
	for k := range u.leftOut {
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, uint64(k.stamp)), k.path)
	}
	u.changed = statefile.Undelivered.Write(u.state, b) != nil
}

// SaveUndelivered saves which files are only here, at most once a second, and less often if that is much to write.
func (cat *Catalog) SaveUndelivered(now time.Time) {
	u := &cat.undelivered
	if wait := max(time.Second, time.Duration(len(u.lifetimes.byPath))*time.Millisecond) - now.Sub(u.saved); wait <= 0 {
		u.save()
	} else if u.changed || u.lifetimes.changed {
		cat.o.Loop.WakeIn(wait)
	}
}

// A tally counts entries by their stamps.
type tally struct {
	byStamp map[merkle.Stamp]int32
	sum     int
}

func (t *tally) add(s merkle.Stamp, n int32) {
	if t.byStamp == nil {
		t.byStamp = make(map[merkle.Stamp]int32)
	}
	n = max(n, -t.byStamp[s])
	t.sum += int(n)
	t.byStamp[s] += n
	if t.byStamp[s] == 0 {
		delete(t.byStamp, s)
	}
}

func (t *tally) dropUpTo(last merkle.Stamp) {
	for s, n := range t.byStamp {
		if s <= last {
			t.add(s, -n)
		}
	}
	if t.sum == 0 {
		t.byStamp = nil // a map never shrinks
	}
}

// IsOwnChange reports whether e, which may be nil, is a file, link or deletion that this node has made.
func (u *undelivered) IsOwnChange(path string, e *merkle.Entry) bool {
	return e != nil && e.Version.Author == u.self && !e.IsDir() && !reconcile.IsNotePath(path)
}

// IsUndelivered reports whether a file or link of this node is not known to be on another disk.
func (u *undelivered) IsUndelivered(path string, e *merkle.Entry) bool {
	if after := e.Version.Stamp > u.stored; after || len(u.leftOut) == 0 {
		return after
	}
	_, left := u.leftOut[keyOf(path, e)]
	return left
}

// CountsAsUndelivered reports whether Undelivered includes the entry of a path, which may be nil.
func (u *undelivered) CountsAsUndelivered(path string, e *merkle.Entry) bool {
	switch {
	case !u.IsOwnChange(path, e):
		return false
	case e.Live():
		return u.IsUndelivered(path, e)
	}
	_, neverKnown := u.lifetimes.of(path, e)
	return e.Version.Stamp > u.known && !neverKnown
}

// replace is called before e, which may be nil, becomes the entry of a path.
func (u *undelivered) replace(path string, e *merkle.Entry) {
	if isOwn := e != nil && e.Version.Author == u.self; !isOwn && u.Undelivered() == 0 && len(u.lifetimes.byPath) == 0 {
		return
	}
	if old := u.tree.Get(path); old != nil {
		u.count(path, old, -1)
		u.noteLifetime(path, old, e)
	}
	u.count(path, e, 1)
}

// count adds n, which is 1 or -1, for an entry if it counts.
func (u *undelivered) count(path string, e *merkle.Entry, n int32) {
	if !u.CountsAsUndelivered(path, e) {
		return
	}
	if n > 0 {
		u.addExample(path)
	} else {
		delete(u.examples, path)
	}
	switch {
	case !e.Live():
		u.deleted.add(e.Version.Stamp, n)
	case e.Version.Stamp > u.stored:
		u.live.add(e.Version.Stamp, n)
	case u.leftOut[keyOf(path, e)]+int(n) >= 0:
		u.leftOut[keyOf(path, e)] += int(n)
		u.leftOutSum += int(n)
	}
}

// maxExamples is many more than a status names, so that enough are left when some are deleted or delivered.
const maxExamples = 256

// addExample notes a path that counts, and reports whether there was room.
func (u *undelivered) addExample(path string) bool {
	if len(u.examples) == maxExamples {
		u.incomplete = true
		return false
	}
	if u.examples == nil {
		u.examples = make(map[string]bool)
	}
	u.examples[path] = true
	return true
}

func (u *undelivered) dropDeliveredExamples() {
	maps.DeleteFunc(u.examples, func(path string, _ bool) bool { return !u.CountsAsUndelivered(path, u.tree.Get(path)) })
}

// SomeUndelivered returns paths that Undelivered counts, sorted: all, or at least a few. It searches the tree only if
// too few are at hand, as after a start.
func (u *undelivered) SomeUndelivered(few int) []string {
	if u.dropDeliveredExamples(); u.incomplete && len(u.examples) < min(few, u.Undelivered()) {
		u.incomplete = false
		for path, e := range u.tree.All("") {
			if u.CountsAsUndelivered(path, e) && !u.addExample(path) {
				break
			}
		}
	}
	return slices.Sorted(maps.Keys(u.examples))
}

// NoteKnown notes that the tree of another node with a folder, or the store, has all changes up to seen.
func (u *undelivered) NoteKnown(seen merkle.Vector) {
	if last := seen.Of(u.self); last > u.known {
		u.known = last
		u.deleted.dropUpTo(last)
		u.dropKnownLifetimes()
		u.dropDeliveredExamples()
	}
}

// Known returns the stamp up to which another tree has this node's changes.
func (u *undelivered) Known() merkle.Stamp { return max(u.known, u.stored) }

// NoteStored notes that another disk, or the store, has all files of this node up to a stamp.
func (u *undelivered) NoteStored(last merkle.Stamp) {
	if last <= u.whole {
		return
	}
	u.whole, u.stored, u.changed = last, max(u.stored, last), true
	u.live.dropUpTo(last)
	for k, n := range u.leftOut {
		if k.stamp <= last {
			delete(u.leftOut, k)
			u.leftOutSum -= n
		}
	}
	u.dropDeliveredExamples()
}

// NoteStoredExcept is NoteStored with exceptions, which replace the earlier ones.
func (u *undelivered) NoteStoredExcept(last merkle.Stamp, leftOut map[string]*merkle.Entry) {
	u.NoteStored(last)
	u.whole, u.leftOut, u.leftOutSum, u.changed = 0, make(map[fileKey]int), len(leftOut), true
	for path, e := range leftOut {
		u.leftOut[keyOf(path, e)]++
		u.addExample(path)
	}
}

// Undelivered counts this node's files and links that no other disk is known to have, and its unknown deletions.
func (u *undelivered) Undelivered() int {
	return u.live.sum + u.leftOutSum + u.deleted.sum
}
