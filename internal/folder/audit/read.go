package audit

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"resonate/pkg/fs/durable"
)

// An Item is a record as read from the files.
type Item struct {
	Record
	Number uint64 // counts from 1 over all records ever written
	Hash   Hash
	Broken bool // it was altered after it was written
}

// A Verdict is the result of verifying the chain.
type Verdict struct {
	First, Last uint64 // range of record numbers, or 0 if there are none; those before First were dropped
	Head        Hash   // hash of Last, which covers all earlier records
	Torn        int64  // trailing bytes of an incomplete record: still being written, or torn by a crash
	Broken      *Break // the first break in the chain, or nil
}

// A Break is a place where the files were altered or damaged.
type Break struct {
	File   string // name in the directory
	Record uint64 // the first record that cannot be verified
	Cause  string
}

func (b *Break) Error() string { return fmt.Sprintf("%s: record %d: %s", b.File, b.Record, b.Cause) }

// Read calls each for every record in dir, oldest first. After a break it continues with what is still readable.
// Another process may write meanwhile. Errors come from reading or from each; a missing directory is fs.ErrNotExist.
func Read(dir string, each func(Item) error) (Verdict, error) {
	segments, err := durable.Numbered[uint64](dir, segmentName)
	if err != nil {
		return Verdict{}, fmt.Errorf("read the audit log: %w", err)
	}
	w := walk{}
	for i, n := range segments {
		w.final = i == len(segments)-1
		if err := w.file(segmentPath(dir, n), each); err != nil {
			return Verdict{}, fmt.Errorf("read the audit log: %w", err)
		}
	}
	w.proveDropped()
	v := Verdict{First: w.first, Last: w.last, Head: w.head, Torn: w.torn, Broken: w.broken}
	if v.First > v.Last {
		v.First = 0
	}
	return v, nil
}

// A walk is the state of a reader.
type walk struct {
	name   string // of the segment
	final  bool   // it is the last segment
	offset int64  // in it, of the last record
	first  uint64
	last   uint64
	head   Hash
	torn   int64
	broken *Break

	oldest  string // name of the first segment
	before  Hash   // hash of the record before first
	dropped bool   // a Dropped record accounts for the records before first
}

// breaks records that the chain breaks before a record.
func (w *walk) breaks(record uint64, cause string) {
	if w.broken == nil {
		w.broken = &Break{File: w.name, Record: record, Cause: cause}
	}
}

func (w *walk) file(path string, each func(Item) error) error {
	f, err := durable.OpenFile(path, os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) && w.first == 0 {
		return nil // it was dropped just now
	}
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	w.name = info.Name()
	_, _, err = w.segment(f, info.Size(), each)
	return err
}

// segment reads one segment of size bytes. It returns how many of them are whole records that continue the chain, and
// the time of the first record. Errors come from reading or from each.
func (w *walk) segment(r io.ReaderAt, size int64, each func(Item) error) (good int64, begun time.Time, err error) {
	s, h, err := readSegment(r, size)
	if errors.Is(err, errTorn) {
		w.tear(size)
		return 0, begun, nil
	}
	if err != nil {
		w.breaks(w.last+1, err.Error())
		return 0, begun, nil
	}
	w.enter(h)
	good = int64(headSize)
	for {
		f, err := s.next()
		whole := err == nil && f.hash == w.head.next(f.message)
		switch {
		case errors.Is(err, io.EOF):
			return good, begun, nil
		case errors.Is(err, errTorn), err == nil && !whole && f.hash[len(f.hash)-1] == 0 && s.tail():
			w.tear(size - good)
			return good, begun, nil
		case err != nil:
			w.breaks(w.last+1, err.Error()+"; the rest of this file cannot be read")
			return good, begun, nil
		}
		item := w.take(f, whole)
		w.offset, good = good, good+f.size
		if begun.IsZero() {
			begun = item.Time
		}
		if err := each(item); err != nil {
			return good, begun, err
		}
	}
}

// tear records that a segment ends in an incomplete record. That is normal after a crash, but only in the last segment.
func (w *walk) tear(bytes int64) {
	w.torn = bytes
	if w.name != "" && !w.final {
		w.breaks(w.last+1, errTorn.Error()+", although another file follows")
	}
}

// enter starts reading a segment with the head h.
func (w *walk) enter(h head) {
	switch {
	case w.oldest == "" && w.first == 0:
		w.first, w.before, w.oldest = h.first, h.before, w.name
	case h.first > w.last+1:
		w.breaks(w.last+1, fmt.Sprintf("records %d to %d are missing", w.last+1, h.first-1))
	case h.first != w.last+1 || h.before != w.head:
		w.breaks(h.first, "this file does not continue the previous one")
	}
	w.last, w.head, w.torn = h.first-1, h.before, 0
}

// take verifies the next record. An altered record breaks the chain; the following ones are checked against its stored
// hash.
func (w *walk) take(f frame, whole bool) Item {
	item := Item{Number: w.last + 1, Hash: f.hash}
	record, err := decodeRecord(f.message)
	switch {
	case !whole:
		item.Broken = true
		w.breaks(item.Number, "it was modified, or an earlier record was removed or inserted")
	case err != nil:
		item.Broken = true
		w.breaks(item.Number, err.Error())
	case record.Kind == Dropped && record.Count+1 == w.first && record.Anchor == w.before:
		w.dropped = true
	}
	item.Record = record
	w.last, w.head = item.Number, f.hash
	return item
}

// proveDropped checks that a Dropped record accounts for the records missing at the start.
func (w *walk) proveDropped() {
	if w.first > 1 && !w.dropped {
		w.broken = &Break{File: w.oldest, Record: 1, Cause: fmt.Sprintf("records 1 to %d are missing, and no record shows that they expired", w.first-1)}
	}
}
