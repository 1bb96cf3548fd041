package replica

import (
	"iter"

	"resonate/merkle"
)

// A recordTable holds the records. Those of paths at rest lie side by side, and the tree finds them by their tags: they
// need no key. A path gets a record under its own name when its entry changes, until the node next rests.
type recordTable struct {
	loose  map[string]*record
	chunks [][]record // tag n is the nth record in these
	tagged int        // how many of them are in use
}

// chunkRecords are made at a time: 64 KiB.
const chunkRecords = 1023

func (t *recordTable) byTag(tag merkle.Tag) *record {
	return &t.chunks[(tag-1)/chunkRecords][(tag-1)%chunkRecords]
}

// add copies a record into the chunks, and returns its tag.
func (t *recordTable) add(rec *record) merkle.Tag {
	if n := len(t.chunks); n == 0 || len(t.chunks[n-1]) == chunkRecords {
		t.chunks = append(t.chunks, make([]record, 0, chunkRecords))
	}
	last := len(t.chunks) - 1
	t.chunks[last] = append(t.chunks[last], *rec)
	t.tagged++
	return merkle.Tag(last*chunkRecords + len(t.chunks[last]))
}

func (t *recordTable) len() int { return len(t.loose) + t.tagged }

// recordAt returns the record of a path, or nil. It is valid until the end of the turn.
func (s *state) recordAt(path string) *record {
	if rec := s.records.loose[path]; rec != nil || s.records.tagged == 0 {
		return rec
	}
	if tag := s.tree.Tag(path); tag != 0 {
		return s.records.byTag(tag)
	}
	return nil
}

// record returns the record of a path, made where there is none.
func (s *state) record(path string) *record {
	rec := s.recordAt(path)
	if rec == nil {
		rec = new(record)
		s.setRecord(path, rec)
	}
	return rec
}

// setRecord gives a path a record under its own name; nil: none.
func (s *state) setRecord(path string, rec *record) {
	s.untag(path)
	if rec == nil {
		delete(s.records.loose, path)
		return
	}
	if s.records.loose == nil {
		s.records.loose = make(map[string]*record)
	}
	s.records.loose[path] = rec
}

// untag takes the tag from a path, and returns the record that it stood for, or nil.
func (s *state) untag(path string) *record {
	if s.records.tagged == 0 {
		return nil
	}
	tag := s.tree.Tag(path)
	if tag == 0 {
		return nil
	}
	s.tree.SetTag(path, 0)
	s.records.tagged--
	return s.records.byTag(tag)
}

// putEntry sets the entry of a path in the tree; nil: none. Only live entries have tags, so a path keeps its record
// when its tombstone is dropped.
func (s *state) putEntry(path string, e *merkle.Entry) {
	if !e.Live() {
		if rec := s.untag(path); rec != nil {
			s.setRecord(path, rec)
		}
	}
	if e == nil {
		s.tree.Remove(path)
	} else {
		s.tree.Put(path, e)
	}
}

// packRecord gives a path a copy of rec as its record, by a tag if its entry is live.
func (s *state) packRecord(path string, rec record) {
	s.setRecord(path, nil)
	if !s.tree.SetTag(path, 1) {
		s.setRecord(path, new(rec))
		return
	}
	s.tree.SetTag(path, s.records.add(&rec))
}

// packRecords moves all records side by side, with what is rare in them. It drops their block lists, which must be in
// the index.
func (s *state) packRecords() {
	old := s.records
	s.records = recordTable{}
	var rares []rare
	pack := func(rec *record) *record {
		if rec.setBlocks(nil); rec.rare != nil {
			if len(rares) == 0 {
				rares = make([]rare, spareRares)
			}
			rares[0] = *rec.rare
			rec.rare, rares = &rares[0], rares[1:]
		}
		return rec
	}
	s.tree.Retag(func(tag merkle.Tag) merkle.Tag { return s.records.add(pack(old.byTag(tag))) })
	for path, rec := range old.loose {
		s.packRecord(path, *pack(rec))
	}
}

// spareRares are made at a time: 8 KiB, so that what stays for long does not lie scattered among what does not.
const spareRares = 68

// recordsWhere yields the paths whose records match. Neither tree nor table may change meanwhile.
func (s *state) recordsWhere(match func(*record) bool) iter.Seq2[string, *record] {
	return func(yield func(string, *record) bool) {
		for path, rec := range s.records.loose {
			if match(rec) && !yield(path, rec) {
				return
			}
		}
		for path, tag := range s.tree.Tagged(func(tag merkle.Tag) bool { return match(s.records.byTag(tag)) }) {
			if !yield(path, s.records.byTag(tag)) {
				return
			}
		}
	}
}

// allRecords yields all paths that have records.
func (s *state) allRecords() iter.Seq2[string, *record] {
	return s.recordsWhere(func(*record) bool { return true })
}
