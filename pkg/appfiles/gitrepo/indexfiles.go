package gitrepo

import (
	"bytes"
	"encoding/binary"
)

// More names in a git directory.
const (
	IndexName  = "index"
	PacksName  = "objects/pack"
	PackSuffix = ".pack"
)

// IsHead reports whether data is a valid content of HEAD.
func IsHead(data []byte) bool {
	return bytes.HasPrefix(data, []byte("ref: refs/")) || isID(string(bytes.TrimSpace(data)))
}

// A Stat is how an index has last seen a file of the work tree.
type Stat struct {
	CTime, MTime Time
	Size         uint32 // the lower bits
}

// A Time is a time in an index. Some builds of git store no nanoseconds.
type Time struct{ Seconds, Nanos uint32 }

// Is reports whether t stands for a time in nanoseconds since 1970.
func (t Time) Is(nanos int64) bool {
	return t.Seconds == uint32(nanos/1e9) && (t.Nanos == 0 || t.Nanos == uint32(nanos%1e9))
}

// maxNames bounds the bytes of all names in an index. In version 4 they can be much longer than the index.
const maxNames = 128 << 20

// IndexFiles returns the files in an index of version 2 to 4, by their paths in the work tree. It returns nil for
// anything else, and for an index that lists only some of the files.
func IndexFiles(data []byte) map[string]Stat {
	if len(data) < headerSize || string(data[:4]) != "DIRC" {
		return nil
	}
	for _, idSize := range idSizes {
		files, whole, room := make(map[string]Stat), true, maxNames
		compressed := binary.BigEndian.Uint32(data[4:]) == 4
		var name []byte
		valid := walkIndex(data, idSize, func(entry []byte) {
			name = nextName(name, entry[nameAt(entry, idSize):], compressed)
			if room -= len(name); room >= 0 {
				files[string(name)] = statOf(entry)
			}
		}, func(extension []byte) {
			whole = whole && string(extension[:4]) != "link" && string(extension[:4]) != "sdir" // split, or sparse
		})
		if valid && whole && room >= 0 {
			return files
		}
	}
	return nil
}

func statOf(entry []byte) Stat {
	word := func(i int) uint32 { return binary.BigEndian.Uint32(entry[4*i:]) }
	return Stat{CTime: Time{word(0), word(1)}, MTime: Time{word(2), word(3)}, Size: word(9)}
}

// nextName returns the name that the rest of a valid entry has, in the memory of the previous name. A compressed name
// begins with the number of bytes to remove from that.
func nextName(previous, rest []byte, compressed bool) []byte {
	remove := len(previous)
	if compressed {
		remove = -1
		for more := true; more; rest = rest[1:] {
			remove, more = int(min(int64(remove+1)<<7|int64(rest[0]&0x7f), int64(len(previous)))), rest[0]&0x80 != 0
		}
	}
	return append(previous[:len(previous)-remove], rest[:bytes.IndexByte(rest, 0)]...)
}
