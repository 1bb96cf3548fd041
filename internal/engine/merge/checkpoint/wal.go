package checkpoint

import (
	"bytes"
	"encoding/binary"
)

// This file reads the write-ahead log of an SQLite database, as https://www.sqlite.org/fileformat2.html#walformat
// defines it.

// A log is a header and frames. A frame is a header and a page. All numbers are big-endian and have 32 bits.
const (
	headerSize      = 32 // magic, version, page size, sequence, two salts, two checksums
	frameHeaderSize = 24 // page number, the database's pages if the frame ends a commit, two salts, two checksums

	magic   = 0x377f0682 // with the lowest bit set if the checksums read big-endian words
	version = 3007000
)

// WALCommits are the committed transactions of a log: what a checkpoint writes to the database.
type WALCommits struct {
	Size int64 // of the database after the checkpoint, in bytes

	pageSize int64
	pages    map[int64][]byte // by their offset in the database
}

// ParseWAL returns the commits in a log. Like SQLite, it stops at the first frame that is incomplete, damaged or left
// from an earlier use of the file. ok is false if there is no commit. The result refers to log.
func ParseWAL(log []byte) (c WALCommits, ok bool) {
	if len(log) < headerSize || word(log, 0)&^1 != magic || word(log, 1) != version {
		return WALCommits{}, false
	}
	sum := checksum{order: binary.LittleEndian}
	if word(log, 0)&1 != 0 {
		sum.order = binary.BigEndian
	}
	size := int64(word(log, 2))
	if sum.add(log[:24]); !sum.is(log[24:]) || size < 512 || size > 65536 || size&(size-1) != 0 {
		return WALCommits{}, false
	}
	c = WALCommits{pageSize: size, pages: make(map[int64][]byte)}
	var uncommitted [][]byte
	for rest := log[headerSize:]; int64(len(rest)) >= frameHeaderSize+size; rest = rest[frameHeaderSize+size:] {
		frame := rest[:frameHeaderSize+size]
		sum.add(frame[:8])
		sum.add(frame[frameHeaderSize:])
		if word(frame, 0) == 0 || !bytes.Equal(frame[8:16], log[16:24]) || !sum.is(frame[16:]) {
			break
		}
		if uncommitted = append(uncommitted, frame); word(frame, 1) == 0 {
			continue
		}
		for _, f := range uncommitted {
			c.pages[(int64(word(f, 0))-1)*size] = f[frameHeaderSize:]
		}
		c.Size, uncommitted = int64(word(frame, 1))*size, nil
	}
	return c, c.Size > 0
}

// touch reports whether the commits write any of the n bytes at an offset of the database.
func (c WALCommits) touch(offset, n int64) bool {
	for at := offset - offset%c.pageSize; at < offset+n; at += c.pageSize {
		if c.pages[at] != nil {
			return true
		}
	}
	return false
}

// Apply writes the commits to part, which has the bytes at an offset of the database.
func (c WALCommits) Apply(part []byte, offset int64) {
	for at := offset - offset%c.pageSize; at < offset+int64(len(part)); at += c.pageSize {
		if page := c.pages[at]; page != nil {
			copy(part[max(0, at-offset):], page[max(0, offset-at):])
		}
	}
}

// SizeInHeader returns the size in bytes that a database states in its header, which start must include. SQLite ignores
// what follows in the file. It returns 0 if no valid size is stated: SQLite then takes that of the file.
func SizeInHeader(start []byte) int64 {
	const size, pageSizeAt, changesWord, pagesWord, validForWord = 100, 16, 6, 7, 23
	if len(start) < size || word(start, changesWord) != word(start, validForWord) {
		return 0
	}
	pageSize := int64(binary.BigEndian.Uint16(start[pageSizeAt:]))
	if pageSize == 1 {
		pageSize = 65536
	}
	return pageSize * int64(word(start, pagesWord))
}

// word returns the number at index i of a header.
func word(header []byte, i int) uint32 { return binary.BigEndian.Uint32(header[4*i:]) }

// A checksum runs over the log's header and all frames.
type checksum struct {
	order binary.ByteOrder
	a, b  uint32
}

func (s *checksum) add(data []byte) {
	for ; len(data) >= 8; data = data[8:] {
		s.a += s.order.Uint32(data) + s.b
		s.b += s.order.Uint32(data[4:]) + s.a
	}
}

func (s *checksum) is(stored []byte) bool { return s.a == word(stored, 0) && s.b == word(stored, 1) }
