// Package basestore stores the synced contents of small text files by hash. When two nodes change the same file at
// once, the stored content is the common base of the merge.
//
// The store is only a cache, of bounded size. If a base is missing or damaged, the two versions are not merged. So the
// store never calls fsync, and verifies the hash of everything it reads.
//
// Contents are compressed with MinLZ, which is much faster than zstd, and appended to the newest of a few segment
// files. When the store is too large, the oldest segment is deleted. docs/formats.md describes the format.
package basestore

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"sync"

	"github.com/minio/minlz"

	"resonate/merkle"
	"resonate/pkg/fs/durable"
)

// MaxText is the size in bytes of the largest content that is kept.
const MaxText = 256 << 10

// Default limits of a Store.
const (
	DefaultMaxSize     = 128 << 20
	defaultSegmentSize = 8 << 20
	DefaultMaxTexts    = 1 << 15
)

// ErrAbsent means that a content was never stored, was evicted, or is damaged.
var ErrAbsent = errors.New("this content is not stored")

// A Text is a file's content together with its content hash.
type Text struct {
	Hash merkle.Hash
	Data []byte
}

// A Store keeps texts in files in Dir, which it creates if necessary. Its methods are safe for concurrent use. Only one
// Store may write to a directory at a time.
type Store struct {
	Dir         string
	MaxSize     int64 // limit of the total size of the files; 0 means DefaultMaxSize
	SegmentSize int64 // roughly how much is evicted at a time; 0 means defaultSegmentSize
	MaxTexts    int   // limit of the number of texts; 0 means DefaultMaxTexts

	writing sync.Mutex // held while writing; guards file
	file    *os.File   // the newest segment, or nil if there is none yet

	mu       sync.Mutex // guards what follows
	opened   bool
	at       map[key]location
	segments []segment // oldest first
}

// A key is a prefix of a hash. It is enough for lookups, because Get verifies the full hash.
type key [8]byte

func keyOf(h merkle.Hash) key { return key(h[:len(key{})]) }

type location struct {
	segment uint32
	offset  uint32 // of the text's header
}

// A segment is one file of the store.
type segment struct {
	number uint32
	size   int64
	texts  int
}

// segmentShare is the part of MaxTexts at which a segment is full. The newest is never evicted, and has room for a
// hundred thousand short texts.
const segmentShare = 8

// Open indexes the existing segments. Until it succeeds, the store is empty and Put fails.
func (s *Store) Open() error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return err
	}
	at, segments, err := s.index()
	if err != nil {
		return err
	}
	if n := len(segments); n > 0 && segments[n-1].size > 0 {
		last := segments[n-1]
		if s.file, err = durable.OpenFile(segmentPath(s.Dir, last.number), os.O_WRONLY, 0o600); err != nil {
			return err
		}
		if err := s.file.Truncate(last.size); err != nil { // remove a record truncated by a crash
			return errors.Join(err, s.file.Close())
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.opened, s.at, s.segments = true, at, segments
	return nil
}

// OpenReadOnly indexes the existing segments without changing any file. Get and Has then work, and Put fails.
func (s *Store) OpenReadOnly() error {
	at, _, err := s.index()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.at = at
	return err
}

// index reads the headers of all segments.
func (s *Store) index() (at map[key]location, segments []segment, err error) {
	numbers, err := durable.Numbered[uint32](s.Dir, namePrefix)
	if err != nil {
		return nil, nil, err
	}
	at = make(map[key]location)
	for _, n := range numbers {
		texts := 0
		size, err := scan(segmentPath(s.Dir, n), func(h header) {
			texts++
			at[keyOf(h.hash)] = location{segment: n, offset: uint32(h.offset)}
		})
		if err != nil {
			return nil, nil, err
		}
		segments = append(segments, segment{n, size, texts})
	}
	return at, segments, nil
}

// Opened reports whether Open has succeeded and the store is not closed.
func (s *Store) Opened() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.opened
}

// Has reports whether a text is in the store's index. It does no I/O, so it does not detect damage.
func (s *Store) Has(h merkle.Hash) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.at[keyOf(h)]
	return ok
}

// Get returns the text with hash h. The error wraps ErrAbsent if the text is not stored.
func (s *Store) Get(h merkle.Hash) ([]byte, error) {
	s.mu.Lock()
	p, ok := s.at[keyOf(h)]
	s.mu.Unlock()
	if !ok {
		return nil, ErrAbsent
	}
	f, err := durable.OpenFile(segmentPath(s.Dir, p.segment), os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) { // evicted since the lookup
		return nil, ErrAbsent
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := readAt(f, int64(p.offset), h)
	if err != nil {
		s.forget(h, p)
		return nil, fmt.Errorf("%s: %w", f.Name(), err)
	}
	return text, nil
}

// forget drops a damaged text from the index, so that the next Put stores it again.
func (s *Store) forget(h merkle.Hash, p location) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.at[keyOf(h)] == p {
		delete(s.at, keyOf(h))
	}
}

// buffers holds the buffers in which Put encodes texts.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

// Put stores texts in order, so the last is evicted last. It skips texts that are already stored or too large. It does
// not verify the hashes.
func (s *Store) Put(texts []Text) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if !s.Opened() {
		return errors.New("cannot store merge bases: the store is not open")
	}
	buffer := buffers.Get().(*[]byte)
	defer buffers.Put(buffer)
	out, heads, seen := (*buffer)[:0], make([]header, 0, len(texts)), make(map[key]bool, len(texts))
	for _, t := range texts {
		if len(t.Data) > MaxText || s.Has(t.Hash) || seen[keyOf(t.Hash)] {
			continue
		}
		seen[keyOf(t.Hash)] = true
		at := len(out)
		var err error
		if out, err = minlz.AppendEncoded(append(out, make([]byte, headerSize)...), t.Data, minlz.LevelFastest); err != nil {
			return fmt.Errorf("cannot compress a merge base: %w", err)
		}
		h := header{hash: t.Hash, size: uint32(len(t.Data)), packed: uint32(len(out) - at - headerSize), offset: int64(at)}
		h.put(out[at:])
		heads = append(heads, h)
	}
	if *buffer = out; len(heads) == 0 {
		return nil
	}
	return s.append(out, heads)
}

// append writes the records encoded by Put to the newest segment, or to a new one if that is full.
func (s *Store) append(out []byte, heads []header) error {
	last := segment{}
	if n := len(s.segments); n > 0 {
		last = s.segments[n-1]
	}
	full := last.size+int64(len(out)) > cmp.Or(s.SegmentSize, defaultSegmentSize) ||
		last.texts > cmp.Or(s.MaxTexts, DefaultMaxTexts)/segmentShare
	if s.file == nil || full {
		next, err := s.newSegment(last.number + 1)
		if err != nil {
			return err
		}
		last = next
	}
	if _, err := s.file.WriteAt(out, last.size); err != nil {
		return err // the next append overwrites a partial write, or Open truncates it
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, h := range heads {
		s.at[keyOf(h.hash)] = location{segment: last.number, offset: uint32(last.size + h.offset)}
	}
	s.segments[len(s.segments)-1].size += int64(len(out))
	s.segments[len(s.segments)-1].texts += len(heads)
	return s.evict()
}

func (s *Store) newSegment(number uint32) (segment, error) {
	f, err := durable.OpenFile(segmentPath(s.Dir, number), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return segment{}, err
	}
	if _, err := f.Write([]byte(magic)); err != nil {
		return segment{}, errors.Join(err, f.Close())
	}
	if s.file != nil {
		err = s.file.Close()
	}
	begun := segment{number: number, size: int64(len(magic))}
	s.file = f
	s.mu.Lock()
	s.segments = append(s.segments, begun)
	s.mu.Unlock()
	return begun, err
}

// size returns the bytes of all segments. s.mu must be held.
func (s *Store) size() (bytes int64) {
	for _, g := range s.segments {
		bytes += g.size
	}
	return bytes
}

// evict removes the oldest segments, but never the newest, until the store is within its limits. s.mu must be held.
func (s *Store) evict() error {
	for len(s.segments) > 1 {
		if s.size() <= cmp.Or(s.MaxSize, DefaultMaxSize) && len(s.at) <= cmp.Or(s.MaxTexts, DefaultMaxTexts) {
			return nil
		}
		oldest := s.segments[0]
		s.segments = s.segments[1:]
		maps.DeleteFunc(s.at, func(_ key, p location) bool { return p.segment == oldest.number })
		if err := durable.Remove(segmentPath(s.Dir, oldest.number)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// Close stops writing. Stored texts can still be read.
func (s *Store) Close() error {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.mu.Lock()
	s.opened = false
	s.mu.Unlock()
	if s.file == nil {
		return nil
	}
	err := s.file.Close()
	s.file = nil
	return err
}

// hashOf returns the content hash of data, as used in a merkle.Entry.
func hashOf(data []byte) (merkle.Hash, error) {
	if len(data) <= merkle.MinBlock {
		if len(data) == 0 {
			return merkle.BlockList{}.Root(), nil
		}
		return merkle.BlockList{{Hash: merkle.HashBlock(data), Size: uint32(len(data))}}.Root(), nil
	}
	list, _, err := merkle.Split(bytes.NewReader(data), nil)
	return list.Root(), err
}
