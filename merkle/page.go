package merkle

import "encoding/binary"

// While a member is away, there may be very many tombstones with gaps, or with further fields such as the note of a
// rename. Few of them share a version. But most of their bytes are those of the one before: node IDs, vectors, names of
// directories. So a tree keeps such entries encoded in pages, where each refers to what the page already has.

const (
	pageSize = 8 << 10
	maxPaged = pageSize / 2 // bytes of an entry
	minMatch = 4            // bytes; a reference takes about as many
)

// A page holds byte strings, and only grows. Each is a series of steps: the number of new bytes, those bytes, and the
// length and the offset of earlier bytes of the page that follow them. A length of 0 ends the string. The offset has
// two bytes, and the other numbers are varints.
type page struct{ data []byte }

// An Encoding refers to the canonical bytes of an entry in the memory of a tree. It stays valid when the tree changes.
type Encoding struct {
	page *page
	at   uint32
}

// Encoding returns the encoding of the entry at path. ok is false unless the tree keeps the entry in that form, as it
// does with small tombstones that have further fields or an uncertainty.
func (t *Tree) Encoding(path string) (_ Encoding, ok bool) {
	if n := t.at(path); n != nil && n.paged() {
		return n.encoding(), true
	}
	return Encoding{}, false
}

// Append appends the bytes.
func (c Encoding) Append(b []byte) []byte {
	for steps := c.page.data[c.at:]; ; {
		fresh, n := binary.Uvarint(steps)
		b, steps = append(b, steps[n:][:fresh]...), steps[n:][fresh:]
		length, n := binary.Uvarint(steps)
		if length == 0 {
			return b
		}
		b, steps = append(b, c.page.data[binary.LittleEndian.Uint16(steps[n:]):][:length]...), steps[n+2:]
	}
}

// Entry decodes the entry.
func (c Encoding) Entry() *Entry {
	e, _ := DecodeEntry(c.Append(make([]byte, 0, 512))) // the packer has tried that
	return e
}

// A pageWriter fills one page after the other.
type pageWriter struct {
	page  *page
	first [1 << 12]uint16 // by the hash of minMatch bytes, where the page first has such; 0: nowhere
	steps []byte
}

func (w *pageWriter) slot(b []byte) *uint16 {
	return &w.first[binary.LittleEndian.Uint32(b)*2654435761>>20]
}

// add stores at most maxPaged bytes.
func (w *pageWriter) add(b []byte) Encoding {
	if w.page != nil {
		w.encode(b)
	}
	if w.page == nil || len(w.page.data)+len(w.steps) > pageSize {
		w.page = &page{make([]byte, 0, pageSize)}
		clear(w.first[:])
		w.encode(b)
	}
	p, at := w.page, len(w.page.data)
	p.data = append(p.data, w.steps...)
	for i := at; i+minMatch <= len(p.data); i++ {
		if slot := w.slot(p.data[i:]); *slot == 0 {
			*slot = uint16(i)
		}
	}
	return Encoding{p, uint32(at)}
}

// encode sets w.steps to those that make b in the current page.
func (w *pageWriter) encode(b []byte) {
	steps, done := w.steps[:0], 0
	for i := 0; i+minMatch <= len(b); {
		at := *w.slot(b[i:])
		length := commonPrefix(b[i:], w.page.data[at:])
		if length < minMatch {
			i++
			continue
		}
		steps = append(binary.AppendUvarint(steps, uint64(i-done)), b[done:i]...)
		steps = binary.LittleEndian.AppendUint16(binary.AppendUvarint(steps, uint64(length)), at)
		i += length
		done = i
	}
	steps = append(binary.AppendUvarint(steps, uint64(len(b)-done)), b[done:]...)
	w.steps = append(steps, 0)
}

func commonPrefix(a, b []byte) (n int) {
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}
