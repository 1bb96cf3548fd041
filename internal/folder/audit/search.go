package audit

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"resonate/pkg/fs/durable"
)

// A Search finds records in a log without reading the others. It sees each file as it was when it first read it. It
// does not verify the records again that were verified when their file was indexed: [Read] does. It is not safe for
// concurrent use.
type Search struct{ segments []*segment }

// NewSearch begins a search in dir, which it does not change. A missing directory is an empty log.
func NewSearch(dir string) (*Search, error) { return newSearch(dir, false) }

// Search begins a search among the records that were flushed. It saves the indexes that it finds missing.
func (l *Log) Search() (*Search, error) { return newSearch(l.Dir, true) }

func newSearch(dir string, saves bool) (*Search, error) {
	numbers, err := durable.Numbered[uint64](dir, segmentName)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the audit log: %w", err)
	}
	s := new(Search)
	for i, n := range numbers {
		s.segments = append(s.segments, &segment{dir: dir, number: n, saves: saves && i < len(numbers)-1})
	}
	return s, nil
}

// An Extent is what a log covers.
type Extent struct {
	Begins   time.Time // of its first record; zero if it has none
	Records  uint64
	Complete bool // it has records, and none was dropped, lost or damaged
}

// Extent returns what the log covers.
func (s *Search) Extent() (e Extent, _ error) {
	var before index
	intact := true
	for i, seg := range s.segments {
		x, err := seg.index()
		if err != nil {
			return e, fmt.Errorf("read the audit log: %w", err)
		}
		if isUnwritten := i == len(s.segments)-1 && x.good == 0 && !x.gaps; isUnwritten {
			break
		}
		continues := x.head == head{before.last + 1, before.hash} && before.good == before.size
		if intact, before = intact && continues && !x.gaps, *x; len(x.parts) == 0 {
			continue
		}
		if e.Records += x.last - x.head.first + 1; e.Begins.IsZero() {
			e.Begins = time.UnixMicro(x.begun)
		}
	}
	e.Complete = intact && e.Records > 0
	return e, nil
}

// Read calls each for the selected records, the oldest first. An error of each ends it, and is returned unless it is
// fs.SkipAll. Item.Broken is not set.
func (s *Search) Read(q Query, each func(Item) error) error { return s.read(q, false, each) }

// ReadBackward is Read with the newest record first.
func (s *Search) ReadBackward(q Query, each func(Item) error) error { return s.read(q, true, each) }

func (s *Search) read(q Query, backward bool, each func(Item) error) error {
	selected := selectionOf(q)
	for _, seg := range inOrder(s.segments, backward) {
		err := seg.read(selected, backward, each)
		if errors.Is(err, fs.SkipAll) {
			break
		}
		if err != nil {
			return fmt.Errorf("read the audit log: %w", err)
		}
	}
	return nil
}

func inOrder[T any](list []T, backward bool) func(yield func(int, T) bool) {
	if backward {
		return slices.Backward(list)
	}
	return slices.All(list)
}

// A segment is one file of a log, as a search sees it.
type segment struct {
	dir    string
	number uint64
	saves  bool   // it has ended, and a new index of it is to be saved
	known  *index // nil: not read yet
}

// index returns the index of the segment. That of a segment that was dropped just now is empty.
func (s *segment) index() (*index, error) {
	if s.known != nil {
		return s.known, nil
	}
	f, err := durable.OpenFile(segmentPath(s.dir, s.number), os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		s.known = &index{gaps: true}
		return s.known, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	saved, _ := durable.ReadFile(indexPath(s.dir, s.number))
	x, err := decodeIndex(saved)
	if err != nil || x.size != info.Size() || x.mtime != info.ModTime().UnixNano() {
		if x, err = makeIndex(f, info.Size(), info.ModTime().UnixNano()); err != nil {
			return nil, err
		}
		if s.saves {
			_ = os.WriteFile(indexPath(s.dir, s.number), x.encode(), 0o600) // else it is made again
		}
	}
	s.known = x
	return x, nil
}

// read calls each for the selected records of the segment.
func (s *segment) read(selected *selection, backward bool, each func(Item) error) error {
	x, err := s.index()
	if err != nil {
		return err
	}
	found := x.find(selected)
	if !slices.Contains(found[:len(x.parts)], true) {
		return nil
	}
	f, err := durable.OpenFile(segmentPath(s.dir, s.number), os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // it was dropped just now
	}
	if err != nil {
		return err
	}
	defer f.Close()
	var items []Item
	frames := &segmentReader{in: bufio.NewReaderSize(nil, 2*leastPart), tail: func() bool { return false }}
	for i, p := range inOrder(x.parts, backward) {
		if !found[i] {
			continue
		}
		frames.left = x.end(i) - p.offset
		frames.in.Reset(io.NewSectionReader(f, p.offset, frames.left))
		if items, err = appendSelected(items[:0], frames, p.first, selected); err != nil {
			return fmt.Errorf("%s: %w", f.Name(), err)
		}
		for _, it := range inOrder(items, backward) {
			if err := each(it); err != nil {
				return err
			}
		}
	}
	return nil
}

// appendSelected reads the frames of a part, whose first record has the given number. It skips malformed records.
func appendSelected(items []Item, frames *segmentReader, number uint64, selected *selection) ([]Item, error) {
	for ; frames.left > 0; number++ {
		f, err := frames.next()
		if err != nil {
			return nil, err
		}
		if r, err := decodeRecord(f.message); err == nil && selected.has(&r) {
			items = append(items, Item{Record: r, Number: number, Hash: f.hash})
		}
	}
	return items, nil
}
