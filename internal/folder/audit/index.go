package audit

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strconv"

	"resonate/pkg/encoding/wire"
	"resonate/pkg/fs/durable"
)

// Beside each segment that has ended is its index, index.N for audit.N. It divides the segment into parts, and lists
// the keys that occur in each. An index is written without a sync, and is made again if it is missing or damaged, or if
// its segment has changed. docs/formats/state.md describes it.

const (
	indexName = "index."
	maxParts  = 256     // the number of a part is the last byte of an entry
	leastPart = 4 << 10 // bytes
	entrySize = 4
	keyBits   = 24 // the top bits of a key are the first bytes of an entry
)

// An index says where the records of a segment are.
type index struct {
	size, mtime int64 // of the segment; mtime is in nanoseconds since 1970
	head        head
	last        uint64 // the number of its last record
	hash        Hash   // of that record
	begun       int64  // the time of its first record, in microseconds since 1970
	gaps        bool   // its chain breaks, or it says that records were lost
	good        int64  // bytes that are whole records
	parts       []part
	entries     []byte // in order: one for each key of each part
}

// A part is some successive records.
type part struct {
	offset int64
	first  uint64 // the number of its first record
}

// makeIndex reads and verifies a segment.
func makeIndex(r io.ReaderAt, size, mtime int64) (*index, error) {
	x, partSize := &index{size: size, mtime: mtime}, max(leastPart, size/(maxParts-1)+1)
	var w walk
	var keys []key
	var entries []uint32
	good, begun, err := w.segment(r, size, func(it Item) error {
		if len(x.parts) == 0 || w.offset-x.parts[len(x.parts)-1].offset >= partSize {
			x.parts = append(x.parts, part{w.offset, it.Number})
		}
		x.gaps = x.gaps || it.Kind == Lost
		earlier := keys // successive records have most of their directories in common
		keys = appendKeys(nil, &it.Record)
		for i, k := range keys {
			if isNew := i >= len(earlier) || earlier[i] != k || x.parts[len(x.parts)-1].first == it.Number; isNew {
				entries = append(entries, k.prefix()<<8|uint32(len(x.parts)-1))
			}
		}
		return nil
	})
	x.head, x.last, x.hash, x.good = head{w.first, w.before}, w.last, w.head, good
	if x.gaps = x.gaps || w.broken != nil; len(x.parts) > 0 {
		x.begun = begun.UnixMicro()
	}
	slices.Sort(entries)
	for _, e := range slices.Compact(entries) {
		x.entries = binary.BigEndian.AppendUint32(x.entries, e)
	}
	return x, err
}

func (k key) prefix() uint32 { return uint32(k >> (64 - keyBits)) }

// find returns which parts may have selected records.
func (x *index) find(s *selection) (found [maxParts]bool) {
	if s.all {
		for i := range found {
			found[i] = true
		}
		return found
	}
	count := len(x.entries) / entrySize
	entry := func(i int) uint32 { return binary.BigEndian.Uint32(x.entries[i*entrySize:]) }
	for i, keys := 0, s.keys; i < count && len(keys) > 0; { // each list skips ahead to the other
		switch has, want := entry(i)>>8, keys[0].prefix(); {
		case has < want:
			i += sort.Search(count-i, func(j int) bool { return entry(i+j)>>8 >= want })
		case has > want:
			keys = keys[sort.Search(len(keys), func(j int) bool { return keys[j].prefix() >= has }):]
		default:
			found[byte(entry(i))] = true
			i++
		}
	}
	return found
}

// end returns the offset at which the part i ends.
func (x *index) end(i int) int64 {
	if i+1 < len(x.parts) {
		return x.parts[i+1].offset
	}
	return x.good
}

func (x *index) fields(c *wire.Codec) {
	wire.Uint(c, 1, &x.size)
	wire.Fixed(c, 2, &x.mtime)
	wire.Uint(c, 3, &x.head.first)
	wire.Array(c, 4, x.head.before[:])
	wire.Uint(c, 5, &x.last)
	wire.Array(c, 6, x.hash[:])
	wire.Fixed(c, 7, &x.begun)
	wire.Bool(c, 8, &x.gaps)
	wire.Uint(c, 9, &x.good)
	wire.List(c, 10, &x.parts, maxParts, func(p *part, c *wire.Codec) {
		wire.Uint(c, 1, &p.offset)
		wire.Uint(c, 2, &p.first)
	})
	wire.Alias(c, 11, &x.entries)
}

func (x *index) encode() []byte {
	b := wire.Append(make([]byte, crc32.Size), x.fields)
	binary.BigEndian.PutUint32(b, crc32.ChecksumIEEE(b[crc32.Size:]))
	return b
}

var (
	errBadIndex = errors.New("damaged index of the audit log")
	indexFormat = wire.Format{Err: errBadIndex}
)

// decodeIndex reads what encode wrote. The index refers to b.
func decodeIndex(b []byte) (*index, error) {
	if len(b) < crc32.Size || binary.BigEndian.Uint32(b) != crc32.ChecksumIEEE(b[crc32.Size:]) {
		return nil, errBadIndex
	}
	x := new(index)
	if err := indexFormat.Decode(b[crc32.Size:], x.fields); err != nil {
		return nil, err
	}
	for i, p := range x.parts {
		if p.offset < 0 || p.offset >= x.end(i) || x.end(i) > x.size {
			return nil, errBadIndex
		}
	}
	return x, nil
}

func indexPath(dir string, n uint64) string {
	return filepath.Join(dir, indexName+strconv.FormatUint(n, 10))
}

// dropIndexes removes the indexes of the segments before first. An earlier release leaves them when it drops those.
func dropIndexes(dir string, first uint64) {
	numbers, _ := durable.Numbered[uint64](dir, indexName)
	for _, n := range numbers {
		if n < first {
			_ = os.Remove(indexPath(dir, n)) // else the next drop does
		}
	}
}
