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
}

// Tracked returns the files that the index of a git directory lists, also if that is split or sparse. read returns the
// content of a file in the directory. ok is false if the index is malformed or incomplete.
func Tracked(read func(name string) []byte) (names []TrackedFile, ok bool) {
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
		// An entry that replaces a shared one has no name either.
		return slices.DeleteFunc(names, func(f TrackedFile) bool { return f.Name == "" }), ok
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
			names = append(names, TrackedFile{string(name), extended && binary.BigEndian.Uint16(entry[at-2:])&skipWorkTreeFlag != 0})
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
