package gitrepo

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"slices"
)

// A TrackedFile is an entry of an index.
type TrackedFile struct {
	Name    string
	LeftOut bool // a sparse checkout keeps it off the disk

	fields []byte // up to and including the first two bytes of flags
}

// MTime returns the mtime that git has last seen the file have with this content, in nanoseconds since 1970, or 0. Some
// programs store only the seconds.
func (f TrackedFile) MTime() int64 {
	return int64(binary.BigEndian.Uint32(f.fields[mtimeAt:]))*1e9 + int64(binary.BigEndian.Uint32(f.fields[mtimeAt+4:]))
}

// Unmerged reports whether the entry is one side of a conflict.
func (f TrackedFile) Unmerged() bool {
	return binary.BigEndian.Uint16(f.fields[len(f.fields)-2:])&stageFlags != 0
}

// LooseObject returns the file in the git directory that has the content, unless that is packed.
func (f TrackedFile) LooseObject() string {
	id := hex.EncodeToString(f.fields[statSize : len(f.fields)-2])
	return "objects/" + id[:2] + "/" + id[2:]
}

// Tracked returns the files that the index of a git directory lists, also if that is split or sparse. read returns the
// content of a file in the directory. ok is false if the index is malformed or incomplete.
func Tracked(read func(name string) []byte) (names []TrackedFile, ok bool) {
	names, ok = Entries(read)
	return slices.DeleteFunc(names, func(f TrackedFile) bool { return f.Name == "" }), ok
}

// Entries is Tracked, and also returns the entries of a split index that have no name: those that were deleted, and
// those that replace a later one in the list.
func Entries(read func(name string) []byte) (names []TrackedFile, ok bool) {
	data := read(IndexName)
	for _, idSize := range idSizes {
		names, link, ok := indexNames(data, idSize)
		if !ok {
			continue
		}
		if len(link) >= idSize && !bytes.Equal(link[:idSize], make([]byte, idSize)) {
			var shared []TrackedFile
			shared, _, ok = indexNames(read("sharedindex."+hex.EncodeToString(link[:idSize])), idSize)
			clearMarked(shared, link[idSize:])
			names = append(names, shared...)
		}
		return names, ok
	}
	return nil, false
}

// indexNames returns the names in one index file, and the content of the extension that links it to a shared index.
func indexNames(data []byte, idSize int) (names []TrackedFile, link []byte, ok bool) {
	if len(data) < headerSize || string(data[:4]) != "DIRC" {
		return nil, nil, false
	}
	compressed, room := binary.BigEndian.Uint32(data[4:]) == 4, maxNames
	var name []byte
	ok = walkIndex(data, idSize, func(entry []byte) {
		at := nameAt(entry, idSize)
		name = nextName(name, entry[at:], compressed)
		if room -= len(name); room >= 0 {
			extended := at > statSize+idSize+2
			leftOut := extended && binary.BigEndian.Uint16(entry[at-2:])&skipWorkTreeFlag != 0
			names = append(names, TrackedFile{string(name), leftOut, entry[:statSize+idSize+2]})
		}
	}, func(extension []byte) {
		if string(extension[:4]) == "link" {
			link = extension[8:]
		}
	})
	return names, link, ok && room >= 0
}

// clearMarked clears the names whose bits are set in an EWAH bitmap. That has two counts, and then words of 64 bits. A
// marker word holds a bit, how many words consist of that bit, and how many literal words follow.
func clearMarked(names []TrackedFile, bitmap []byte) {
	if len(bitmap) < 8 {
		return
	}
	count, literals := binary.BigEndian.Uint32(bitmap[4:]), uint64(0)
	for words := bitmap[8:]; count > 0 && len(words) >= 8; count, words = count-1, words[8:] {
		word, covered := binary.BigEndian.Uint64(words), min(64, uint64(len(names)))
		if literals == 0 {
			covered, literals = min(64*uint64(uint32(word>>1)), uint64(len(names))), word>>33
			word = -(word & 1)
		} else {
			literals--
		}
		for i := range covered {
			if word>>(i%64)&1 == 1 {
				names[i].Name = ""
			}
		}
		names = names[covered:]
	}
}
