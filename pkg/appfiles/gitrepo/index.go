package gitrepo

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"hash"
)

// Staged is a digest of what an index says, without the inodes and times that it caches. "git status" rewrites those on
// each machine, and leaves the digest as it is.
type Staged [sha256.Size]byte

// The layout of an index: see gitformat-index(5).
const (
	headerSize   = 12     // "DIRC", the version, the number of entries
	statSize     = 40     // the start of an entry: times, device, inode, mode, owner, size
	mtimeAt      = 8      // in those: seconds, and nanoseconds
	modeAt       = 24     // in those
	stageFlags   = 0x3000 // which side of a conflict
	extendedFlag = 0x4000 // two more bytes of flags follow

	skipWorkTreeFlag = 0x4000 // in those
)

// idSizes are the sizes of an object's ID. An index does not name its hash function.
var idSizes = []int{20, 32}

// ParseIndex returns the digest of an index of version 2 to 4. ok is false for anything else.
func ParseIndex(data []byte) (s Staged, ok bool) {
	if len(data) < headerSize || string(data[:4]) != "DIRC" {
		return s, false
	}
	for _, idSize := range idSizes {
		if h := sha256.New(); digestIndex(h, data, idSize) {
			return Staged(h.Sum(nil)), true
		}
	}
	return s, false
}

// digestIndex writes the relevant parts of an index to h, and reports whether the index is well-formed.
func digestIndex(h hash.Hash, data []byte, idSize int) bool {
	h.Write(data[:headerSize])
	return walkIndex(data, idSize, func(entry []byte) {
		h.Write(entry[modeAt : modeAt+4])
		h.Write(entry[statSize:])
	}, func(extension []byte) {
		switch string(extension[:4]) {
		case "UNTR", "FSMN", "EOIE", "IEOT": // caches of the file system, and offsets in this file
		default: // among them TREE, by which a commit of what was staged before differs from a refresh
			h.Write(extension)
		}
	})
}

// walkIndex passes each entry and extension of an index to a function, and reports whether the index is well-formed.
func walkIndex(data []byte, idSize int, entry, extension func([]byte)) bool {
	version, count := binary.BigEndian.Uint32(data[4:]), binary.BigEndian.Uint32(data[8:])
	if version < 2 || version > 4 || len(data) < headerSize+idSize {
		return false
	}
	rest := data[headerSize : len(data)-idSize] // a checksum follows
	for range count {
		size := entrySize(rest, version, idSize)
		if size == 0 {
			return false
		}
		entry(rest[:size])
		rest = rest[size:]
	}
	for len(rest) >= 8 {
		size := 8 + int64(binary.BigEndian.Uint32(rest[4:]))
		if size > int64(len(rest)) {
			return false
		}
		extension(rest[:size])
		rest = rest[size:]
	}
	return len(rest) == 0
}

// entrySize returns the size of the entry at the start of data, or 0 if there is none.
func entrySize(data []byte, version uint32, idSize int) int {
	at := nameAt(data, idSize)
	if version == 4 { // a number says how the path continues the previous one
		for at < len(data) && data[at]&0x80 != 0 {
			at++
		}
		at++
	}
	length := bytes.IndexByte(data[min(at, len(data)):], 0)
	size := at + length + 1
	if version < 4 {
		size = (size + 7) &^ 7
	}
	if length < 0 || size > len(data) {
		return 0
	}
	return size
}

// nameAt returns where the name of the entry at the start of data begins. That may be beyond the end.
func nameAt(data []byte, idSize int) int {
	at := statSize + idSize + 2
	if len(data) >= at && binary.BigEndian.Uint16(data[at-2:])&extendedFlag != 0 {
		at += 2
	}
	return at
}
