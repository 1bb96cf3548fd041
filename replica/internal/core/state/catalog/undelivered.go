package catalog

import (
	"encoding/binary"
	"hash/crc32"
	"hash/fnv"
	"os"
	"time"

	"resonate/merkle"
	"resonate/reconcile"
)

// undelivered counts the entries that this node has made, and that no other is known to have. It follows each change of
// the tree, so a status needs no walk. Directories and notes do not count.
type undelivered struct {
	known   merkle.Stamp // another tree has all changes up to here, which is enough for a deletion
	deleted tally        // after known

	stored     merkle.Stamp    // another disk has all files up to here, except for leftOut
	live       tally           // after stored
	leftOut    map[fileKey]int // with the number of entries
	leftOutSum int
	whole      merkle.Stamp // leftOut has nothing up to here

	path    string // of the file with stored and the keys of leftOut
	changed bool   // since it was written
	saved   time.Time
}

// A fileKey identifies a version of a file. Files that were published together have the same stamp.
type fileKey struct {
	stamp merkle.Stamp
	path  uint64 // its hash
}

func keyOf(path string, e *merkle.Entry) fileKey {
	h := fnv.New64a()
	h.Write([]byte(path))
	return fileKey{e.Version.Stamp, h.Sum64()}
}

// loadUndelivered applies the saved state to the loaded tree.
func (cat *Catalog) loadUndelivered(file string) {
	u := &cat.undelivered
	u.load(file)
	u.live.dropUpTo(u.stored)
	if len(u.leftOut) == 0 {
		return
	}
	for path, e := range cat.Tree.All("") {
		if e.Live() && e.Version.Stamp <= u.stored {
			cat.countUndelivered(path, e, 1)
		}
	}
}

// load reads the file. An earlier release has none, and what all members know then counts as stored. If it is damaged,
// nothing does, until a peer has been asked.
func (u *undelivered) load(path string) {
	u.path, u.leftOut = path, make(map[fileKey]int)
	b, err := os.ReadFile(path)
	if os.IsNotExist(err) {
		u.stored, u.changed = u.known, true
	}
	if len(b)%16 != 12 || binary.BigEndian.Uint32(b) != crc32.ChecksumIEEE(b[4:]) {
		return
	}
	u.stored = merkle.Stamp(binary.BigEndian.Uint64(b[4:]))
	for b = b[12:]; len(b) > 0; b = b[16:] {
		u.leftOut[fileKey{merkle.Stamp(binary.BigEndian.Uint64(b)), binary.BigEndian.Uint64(b[8:])}] = 0
	}
}

func (u *undelivered) save() {
	if !u.changed || u.path == "" {
		return
	}
	b := binary.BigEndian.AppendUint64(make([]byte, 4), uint64(u.stored))
	for k := range u.leftOut {
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, uint64(k.stamp)), k.path)
	}
	binary.BigEndian.PutUint32(b, crc32.ChecksumIEEE(b[4:]))
	u.changed, u.saved = os.WriteFile(u.path, b, 0o600) != nil, time.Now()
}

// SaveUndelivered saves which files are only here, at most once a second.
func (cat *Catalog) SaveUndelivered(now time.Time) {
	u := &cat.undelivered
	if wait := time.Second - now.Sub(u.saved); wait <= 0 {
		u.save()
	} else if u.changed {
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
func (cat *Catalog) IsOwnChange(path string, e *merkle.Entry) bool {
	return e != nil && e.Version.Author == cat.o.Self && !e.IsDir() && !reconcile.IsNotePath(path)
}

// IsUndelivered reports whether a file or link of this node is not known to be on another disk.
func (cat *Catalog) IsUndelivered(path string, e *merkle.Entry) bool {
	u := &cat.undelivered
	if after := e.Version.Stamp > u.stored; after || len(u.leftOut) == 0 {
		return after
	}
	_, left := u.leftOut[keyOf(path, e)]
	return left
}

// countUndelivered adds n for an entry, which may be nil, if it counts.
func (cat *Catalog) countUndelivered(path string, e *merkle.Entry, n int32) {
	switch u := &cat.undelivered; {
	case !cat.IsOwnChange(path, e):
	case !e.Live():
		if e.Version.Stamp > u.known {
			u.deleted.add(e.Version.Stamp, n)
		}
	case e.Version.Stamp > u.stored:
		u.live.add(e.Version.Stamp, n)
	case cat.IsUndelivered(path, e) && u.leftOut[keyOf(path, e)]+int(n) >= 0:
		u.leftOut[keyOf(path, e)] += int(n)
		u.leftOutSum += int(n)
	}
}

// NoteKnown notes that the tree of another node with a folder, or the store, has all changes up to seen.
func (cat *Catalog) NoteKnown(seen merkle.Vector) {
	if u, last := &cat.undelivered, seen.Of(cat.o.Self); last > u.known {
		u.known = last
		u.deleted.dropUpTo(last)
	}
}

// Known returns the stamp up to which another tree has this node's changes.
func (cat *Catalog) Known() merkle.Stamp { return max(cat.undelivered.known, cat.undelivered.stored) }

// NoteStored notes that another disk, or the store, has all files of this node up to a stamp.
func (cat *Catalog) NoteStored(last merkle.Stamp) {
	u := &cat.undelivered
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
}

// NoteStoredExcept is NoteStored with exceptions, which replace the earlier ones.
func (cat *Catalog) NoteStoredExcept(last merkle.Stamp, leftOut map[string]*merkle.Entry) {
	cat.NoteStored(last)
	u := &cat.undelivered
	u.whole, u.leftOut, u.leftOutSum, u.changed = 0, make(map[fileKey]int), len(leftOut), true
	for path, e := range leftOut {
		u.leftOut[keyOf(path, e)]++
	}
}

// Undelivered counts this node's files and links that no other disk is known to have, and its unknown deletions.
func (cat *Catalog) Undelivered() int {
	return cat.undelivered.live.sum + cat.undelivered.leftOutSum + cat.undelivered.deleted.sum
}
