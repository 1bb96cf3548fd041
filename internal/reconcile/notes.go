package reconcile

import (
	"hash/maphash"
	"iter"
	"slices"
	"strings"

	"resonate/merkle"
)

// MoveNotes is a set of notes, indexed by their names. The zero value is empty.
//
// A member that stays away keeps every note from expiring. So the set stores no names, only their hashes, and after
// PutShared not even the note: it is parsed from the tree's memory when it is asked for. Two results may therefore be
// different pointers to one note, and such a set is not safe for concurrent reads.
type MoveNotes struct {
	rows  []noteRow
	count int
	free  rowID // the first unused row

	last         map[uint32]rowID    // by the key of a list, its latest row
	leadToTarget map[string]int      // the directories above the targets of the notes that are not withdrawn
	parsed       map[rowID]*MoveNote // at most maxParsed, of rows without a note
}

// A rowID is an index of Notes.rows, plus one. Zero is no row.
type rowID int32

// A noteRow holds one note, or is unused and zero but for before[byPath], the next unused one.
type noteRow struct {
	note      *MoveNote // nil: it has to be parsed from encoding
	encoding  merkle.Encoding
	before    [3]rowID // the previous rows of its lists, by listKind.link
	used      bool
	withdrawn bool
}

// maxParsed is how many shared notes stay parsed. Callers ask for one note many times in a row, as for each file of a
// moved directory.
const maxParsed = 256

// A listKind says which name the notes of a list have in common. A list may also have others with the same hash.
type listKind uint8

const (
	byPath listKind = iota
	bySource
	byTarget
	withdrawnBySource // a withdrawn note is in neither of the last two
)

var listSeed = maphash.MakeSeed()

func (k listKind) key(name string) uint32 {
	return uint32(maphash.String(listSeed, name))<<2 | uint32(k)
}

func (k listKind) link() listKind {
	if k == withdrawnBySource {
		return bySource
	}
	return k
}

func (k listKind) nameOf(n *MoveNote) string {
	switch k {
	case byPath:
		return n.Path
	case byTarget:
		return n.To
	}
	return n.From
}

func (r *noteRow) lists() []listKind {
	if r.withdrawn {
		return []listKind{byPath, withdrawnBySource}
	}
	return []listKind{byPath, bySource, byTarget}
}

// NotesOf returns the notes in a tree.
func NotesOf(t *merkle.Tree) *MoveNotes {
	s := new(MoveNotes)
	for path, e := range t.All(NotesDir) {
		if n := ParseNote(path, e); n != nil {
			s.Put(n)
		}
	}
	return s
}

func (s *MoveNotes) row(id rowID) *noteRow { return &s.rows[id-1] }

// note returns the note of a row that is in use.
func (s *MoveNotes) note(id rowID) *MoveNote {
	r := s.row(id)
	if r.note != nil {
		return r.note
	}
	n := s.parsed[id]
	if n == nil {
		n = NoteIn(r.encoding.Entry())
		s.keepParsed(id, n)
	}
	return n
}

func (s *MoveNotes) keepParsed(id rowID, n *MoveNote) {
	if len(s.parsed) >= maxParsed {
		clear(s.parsed)
	}
	s.parsed[id] = n
}

// listed yields the notes of the list of a name, the latest first.
func (s *MoveNotes) listed(k listKind, name string) iter.Seq2[rowID, *MoveNote] {
	return func(yield func(rowID, *MoveNote) bool) {
		if s.count == 0 {
			return
		}
		for id, i := s.last[k.key(name)], 0; id != 0; id, i = s.row(id).before[k.link()], i+1 {
			n := s.note(id)
			if r := s.row(id); i >= maxParsed/2 && r.note == nil { // each lookup would parse such a list again
				r.note = n
			}
			if k.nameOf(n) == name && !yield(id, n) {
				return
			}
		}
	}
}

// list returns them in the order in which they were put.
func (s *MoveNotes) list(k listKind, name string) (notes []*MoveNote) {
	for _, n := range s.listed(k, name) {
		notes = append(notes, n)
	}
	slices.Reverse(notes)
	return notes
}

// Len returns the number of notes.
func (s *MoveNotes) Len() int { return s.count }

// Get returns the note with a path, or nil.
func (s *MoveNotes) Get(path string) *MoveNote {
	for _, n := range s.listed(byPath, path) {
		return n
	}
	return nil
}

// All yields the notes in no order. The caller may remove them meanwhile.
func (s *MoveNotes) All() iter.Seq[*MoveNote] {
	return func(yield func(*MoveNote) bool) {
		for id := rowID(1); int(id) <= len(s.rows); id++ {
			if s.row(id).used && !yield(s.note(id)) {
				return
			}
		}
	}
}

// Sorted returns the notes in the order in which they are followed.
func (s *MoveNotes) Sorted() []*MoveNote { return slices.SortedFunc(s.All(), CompareNotes) }

// Unseen is Sorted for the notes whose entries in t are not covered by seen. It parses no other.
func (s *MoveNotes) Unseen(t *merkle.Tree, seen merkle.Vector) (notes []*MoveNote) {
	for name := range t.UnseenIn(NotesDir, seen) {
		if n := s.Get(merkle.Join(NotesDir, name)); n != nil {
			notes = append(notes, n)
		}
	}
	slices.SortFunc(notes, CompareNotes)
	return notes
}

// Put adds a note, or replaces its earlier version.
func (s *MoveNotes) Put(n *MoveNote) { s.put(n) }

// PutShared is Put for a note whose entry is in t. The set then takes a small part of the memory.
func (s *MoveNotes) PutShared(t *merkle.Tree, n *MoveNote) {
	id := s.put(n)
	if encoding, ok := t.Encoding(n.Path); ok && n.check() == nil && n.isEncodedIn(encoding) {
		r := s.row(id)
		r.note, r.encoding = nil, encoding
		s.keepParsed(id, n)
	}
}

func (s *MoveNotes) put(n *MoveNote) rowID {
	if s.Remove(n.Path); s.count == 0 {
		*s = MoveNotes{last: make(map[uint32]rowID), leadToTarget: make(map[string]int), parsed: make(map[rowID]*MoveNote)}
	}
	id := s.free
	if id != 0 {
		s.free = s.row(id).before[byPath]
	} else {
		s.rows = append(s.rows, noteRow{})
		id = rowID(len(s.rows))
	}
	s.count++
	r := s.row(id)
	*r = noteRow{note: n, used: true, withdrawn: n.Withdrawn()}
	for _, k := range r.lists() {
		key := k.key(k.nameOf(n))
		r.before[k.link()], s.last[key] = s.last[key], id
	}
	if !r.withdrawn {
		for dir := range upwards(parentOf(n.To)) {
			s.leadToTarget[dir]++
		}
	}
	return id
}

// Remove removes the note with a path, if there is one.
func (s *MoveNotes) Remove(path string) {
	for id, n := range s.listed(byPath, path) {
		s.remove(id, n)
		return
	}
}

func (s *MoveNotes) remove(id rowID, n *MoveNote) {
	if s.count--; s.count == 0 {
		*s = MoveNotes{} // a map never shrinks by itself
		return
	}
	r := s.row(id)
	for _, k := range r.lists() {
		s.unlist(k, k.key(k.nameOf(n)), id)
	}
	if !r.withdrawn {
		for dir := range upwards(parentOf(n.To)) {
			if s.leadToTarget[dir]--; s.leadToTarget[dir] == 0 {
				delete(s.leadToTarget, dir)
			}
		}
	}
	delete(s.parsed, id)
	*r = noteRow{}
	r.before[byPath], s.free = s.free, id
}

func (s *MoveNotes) unlist(k listKind, key uint32, id rowID) {
	link := k.link()
	switch later, before := s.last[key], s.row(id).before[link]; {
	case later != id:
		for s.row(later).before[link] != id {
			later = s.row(later).before[link]
		}
		s.row(later).before[link] = before
	case before != 0:
		s.last[key] = before
	default:
		delete(s.last, key)
	}
}

// WithdrawnAbove yields the withdrawn notes whose source is path, or a directory above it.
func (s *MoveNotes) WithdrawnAbove(path string) iter.Seq[*MoveNote] {
	return s.listedAbove(withdrawnBySource, path)
}

// The following methods leave out withdrawn notes.

// From returns the notes whose source is path.
func (s *MoveNotes) From(path string) []*MoveNote { return s.list(bySource, path) }

// To returns the notes whose target is path.
func (s *MoveNotes) To(path string) []*MoveNote { return s.list(byTarget, path) }

// FromAbove yields the notes whose source is path, or a directory above it.
func (s *MoveNotes) FromAbove(path string) iter.Seq[*MoveNote] { return s.listedAbove(bySource, path) }

// ToAbove yields the notes whose target is path, or a directory above it.
func (s *MoveNotes) ToAbove(path string) iter.Seq[*MoveNote] { return s.listedAbove(byTarget, path) }

// BeforeMoves returns the version that the file at path had before the moves that have led to v, or else v. It has only
// a vector if every member had it.
func (s *MoveNotes) BeforeMoves(path string, v merkle.Version) merkle.Version {
	for n := range s.ToAbove(path) {
		if n.By.Node != v.Author || n.By.Stamp != v.Stamp || n.Exact || n.Edited {
			continue
		}
		from := n.From + path[len(n.To):]
		if before := n.versionAt(from).Version; before.Stamp < v.Stamp {
			return s.BeforeMoves(from, before)
		}
	}
	return v
}

// HasTargetBelow reports whether the target of a note is below a directory.
func (s *MoveNotes) HasTargetBelow(dir string) bool { return s.leadToTarget[dir] > 0 }

func (s *MoveNotes) listedAbove(k listKind, path string) iter.Seq[*MoveNote] {
	return func(yield func(*MoveNote) bool) {
		for at := path; at != "" && s.count > 0; at = parentOf(at) {
			for _, n := range s.list(k, at) {
				if !yield(n) {
					return
				}
			}
		}
	}
}

// sources yields the source of each note that is not withdrawn. It parses no note.
func (s *MoveNotes) sources() iter.Seq2[rowID, string] {
	return func(yield func(rowID, string) bool) {
		var encoded []byte
		for id := rowID(1); int(id) <= len(s.rows); id++ {
			var source string
			switch r := s.row(id); {
			case !r.used, r.withdrawn:
				continue
			case r.note != nil:
				source = r.note.From
			default:
				encoded = r.encoding.Append(encoded[:0])
				source = sourceIn(encoded)
			}
			if !yield(id, source) {
				return
			}
		}
	}
}

// isAlone reports whether no other note has the source of a row, or a directory above it. An equal hash counts as one.
func (s *MoveNotes) isAlone(id rowID, source string) bool {
	for dir := range upwards(parentOf(source)) {
		if s.last[bySource.key(dir)] != 0 {
			return false
		}
	}
	return s.row(id).before[bySource] == 0 && s.last[bySource.key(source)] == id
}

// upwards yields a path and the directories above it, without the folder itself.
func upwards(path string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for at := path; at != "" && yield(at); {
			at = parentOf(at)
		}
	}
}

// subtree yields the entries at and below top.
func subtree(t *merkle.Tree, top string) iter.Seq2[string, *merkle.Entry] {
	return func(yield func(string, *merkle.Entry) bool) {
		if e := t.Get(top); e == nil || yield(top, e) {
			t.All(top)(yield)
		}
	}
}

func parentOf(path string) string {
	dir, _ := merkle.SplitPath(path)
	return dir
}

// isBelow reports whether path is at or below top.
func isBelow(path, top string) bool {
	return strings.HasPrefix(path, top) && (len(path) == len(top) || path[len(top)] == '/')
}
