package catalog

import (
	"iter"

	"resonate/internal/folder/index"
	"resonate/merkle"
)

// A recordTable holds the records. Most are packed into arrays, where the tree finds them by a tag, so they need no
// key. A path whose entry changes gets a loose record in a map, until the next Pack.
type recordTable struct {
	loose  map[string]*Record
	chunks [][]Record   // tag n is the nth record in these
	tagged int          // how many of them are in use
	free   []merkle.Tag // see ReleaseRecord
}

// chunkRecords is how many records are allocated at a time: 64 KiB.
const chunkRecords = 1023

func (t *recordTable) byTag(tag merkle.Tag) *Record {
	return &t.chunks[(tag-1)/chunkRecords][(tag-1)%chunkRecords]
}

// add copies a record into the chunks, and returns its tag.
func (t *recordTable) add(rec *Record) merkle.Tag {
	t.tagged++
	if last := len(t.free) - 1; last >= 0 {
		tag := t.free[last]
		t.free, *t.byTag(tag) = t.free[:last], *rec
		return tag
	}
	if n := len(t.chunks); n == 0 || len(t.chunks[n-1]) == chunkRecords {
		t.chunks = append(t.chunks, make([]Record, 0, chunkRecords))
	}
	last := len(t.chunks) - 1
	t.chunks[last] = append(t.chunks[last], *rec)
	return merkle.Tag(last*chunkRecords + len(t.chunks[last]))
}

// Record returns the record of a path, or nil. It is valid until the end of the turn.
func (cat *Catalog) Record(path string) *Record {
	if rec := cat.records.loose[path]; rec != nil || cat.records.tagged == 0 {
		return rec
	}
	if tag := cat.Tree.Tag(path); tag != 0 {
		return cat.records.byTag(tag)
	}
	return nil
}

// EnsureRecord returns the record of a path, and creates it if there is none.
func (cat *Catalog) EnsureRecord(path string) *Record {
	rec := cat.Record(path)
	if rec == nil {
		rec = new(Record)
		cat.SetRecord(path, rec)
	}
	return rec
}

// CurrentDisk returns how the synced version of a path is recorded on disk. It returns zero if there is no record, or
// if the record is of an earlier version.
func (cat *Catalog) CurrentDisk(path string) index.Disk {
	if rec := cat.Record(path); rec != nil && !rec.Behind {
		return rec.Disk()
	}
	return index.Disk{}
}

// LastDisk returns what was last left on disk at a path, which may be an earlier version than the synced one.
func (cat *Catalog) LastDisk(path string) index.Disk {
	if rec := cat.Record(path); rec != nil {
		return rec.Disk()
	}
	return index.Disk{}
}

// SetRecord gives a path a loose record. nil removes its record.
func (cat *Catalog) SetRecord(path string, rec *Record) {
	cat.untag(path)
	if rec == nil {
		delete(cat.records.loose, path)
		return
	}
	if cat.records.loose == nil {
		cat.records.loose = make(map[string]*Record)
	}
	cat.records.loose[path] = rec
}

// ReleaseRecord removes the record of a path, and lets the next packed one take its place. The caller must no longer
// use what Record has returned for the path.
func (cat *Catalog) ReleaseRecord(path string) {
	if tag := cat.Tree.Tag(path); tag != 0 {
		cat.records.free = append(cat.records.free, tag)
	}
	cat.SetRecord(path, nil)
}

// dropEmpty removes the record of a deleted path if that says nothing. It would take more memory than the tombstone.
func (cat *Catalog) dropEmpty(path string) {
	if rec := cat.records.loose[path]; rec != nil && *rec == (Record{}) && !cat.Tree.Get(path).Live() {
		delete(cat.records.loose, path)
	}
}

// untag removes the tag of a path, and returns the packed record that it referred to, or nil.
func (cat *Catalog) untag(path string) *Record {
	if cat.records.tagged == 0 {
		return nil
	}
	tag := cat.Tree.Tag(path)
	if tag == 0 {
		return nil
	}
	cat.Tree.SetTag(path, 0)
	cat.records.tagged--
	return cat.records.byTag(tag)
}

// PutEntry sets the entry of a path in the tree. nil removes it. Only live entries have tags, so a path keeps its
// record when its tombstone is dropped.
func (cat *Catalog) PutEntry(path string, e *merkle.Entry) {
	if !e.Live() {
		if rec := cat.untag(path); rec != nil {
			cat.SetRecord(path, rec)
		}
	}
	cat.undelivered.replace(path, e)
	cat.endWithheld(path, e)
	if e == nil {
		cat.Tree.Remove(path)
	} else {
		cat.Tree.Put(path, e)
	}
}

// PackRecord gives a path a copy of rec as its record. The copy is packed if the path's entry is live.
func (cat *Catalog) PackRecord(path string, rec Record) {
	cat.SetRecord(path, nil)
	if !cat.Tree.SetTag(path, 1) {
		cat.SetRecord(path, new(rec))
		return
	}
	cat.Tree.SetTag(path, cat.records.add(&rec))
}

// Pack moves all records and their extras into arrays. It drops their block lists, which must be in the index. It keeps
// the arrays of records if they have hardly any gaps, as after a first sync: a copy would raise the peak of memory.
func (cat *Catalog) Pack() {
	old := cat.records
	keep := len(old.chunks)*chunkRecords-old.tagged <= old.tagged/64
	if cat.records.loose = nil; !keep {
		cat.records = recordTable{}
	}
	var extras []recordExtra
	pack := func(rec *Record) *Record {
		if rec.SetBlocks(nil); rec.extra != nil {
			if len(extras) == 0 {
				extras = make([]recordExtra, chunkExtras)
			}
			extras[0] = *rec.extra
			rec.extra, extras = &extras[0], extras[1:]
		}
		return rec
	}
	cat.Tree.Retag(func(tag merkle.Tag) merkle.Tag {
		if rec := pack(old.byTag(tag)); !keep {
			return cat.records.add(rec)
		}
		return tag
	})
	for path, rec := range old.loose {
		cat.PackRecord(path, *pack(rec))
	}
}

// chunkExtras is how many extras are allocated at a time: 8 KiB. That keeps long-lived ones from being scattered.
const chunkExtras = 68

// RecordsWhere yields the paths whose records match. Neither the tree nor the records may change meanwhile.
func (cat *Catalog) RecordsWhere(match func(*Record) bool) iter.Seq2[string, *Record] {
	return func(yield func(string, *Record) bool) {
		for path, rec := range cat.records.loose {
			if match(rec) && !yield(path, rec) {
				return
			}
		}
		for path, tag := range cat.Tree.Tagged(func(tag merkle.Tag) bool { return match(cat.records.byTag(tag)) }) {
			if !yield(path, cat.records.byTag(tag)) {
				return
			}
		}
	}
}

// AllRecords yields all paths that have records.
func (cat *Catalog) AllRecords() iter.Seq2[string, *Record] {
	return cat.RecordsWhere(func(*Record) bool { return true })
}

// FilesNotHeld counts the files in the tree for which HoldsSyncedFile is false.
func (cat *Catalog) FilesNotHeld() int {
	n := cat.Tree.Root().Files
	for path, rec := range cat.records.loose {
		if rec.HoldsSyncedFile() && cat.Tree.Kind(path) == merkle.File {
			n--
		}
	}
	cat.Tree.Retag(func(tag merkle.Tag) merkle.Tag { // unlike Tagged, it builds no paths
		if cat.records.byTag(tag).HoldsSyncedFile() {
			n--
		}
		return tag
	})
	return max(n, 0)
}

// HoldsAll reports whether the records say that each live entry is on the disk, and is not ignored.
func (cat *Catalog) HoldsAll() bool {
	holds := func(rec *Record) bool { return rec.Kind != 0 && !rec.Ignored && !rec.Behind }
	for range cat.Tree.Tagged(func(tag merkle.Tag) bool { return !holds(cat.records.byTag(tag)) }) {
		return false
	}
	root, held := cat.Tree.Root(), cat.records.tagged
	for path, rec := range cat.records.loose {
		if holds(rec) && cat.Tree.Kind(path) == rec.Kind {
			held++
		}
	}
	return held == root.Files+root.Dirs+root.Symlinks
}

// RecordCount returns the number of records.
func (cat *Catalog) RecordCount() int { return len(cat.records.loose) + cat.records.tagged }

// HasLooseRecord reports whether a path has a record that is not packed. A path without a live entry has no other.
func (cat *Catalog) HasLooseRecord(path string) bool { return cat.records.loose[path] != nil }
