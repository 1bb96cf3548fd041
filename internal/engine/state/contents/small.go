package contents

import (
	"encoding/binary"
	"hash/crc32"

	"resonate/merkle"
)

// minSmall is the least size in bytes of a file that FindSmall finds. Smaller ones are cheaper to send.
const minSmall = 1 << 10

// A smallIndex finds the files below MinSize by content and name, which is enough for a copied directory. It stores no
// paths of files, and takes about 20 bytes for each. Keys may collide, and entries be out of date.
type smallIndex struct {
	in      map[uint32][2]uint32 // the last two directories with such a file: one may be the copy itself
	dirs    []string             // by number; the first is the folder's root
	numbers map[string]uint32
}

func isSmall(e *merkle.Entry) bool {
	return e.Kind == merkle.File && e.Size >= minSmall && e.Size < MinSize
}

func keyOf(name string, e *merkle.Entry) uint32 {
	return crc32.ChecksumIEEE([]byte(name)) ^ binary.BigEndian.Uint32(e.Content[:])
}

// FindSmall returns a path in another directory that has the name of path, and the content of the small file e on disk.
// It returns "" if none is known.
func (x *Index) FindSmall(path string, e *merkle.Entry) string {
	if !isSmall(e) {
		return ""
	}
	if x.small == nil {
		x.small = &smallIndex{in: make(map[uint32][2]uint32), dirs: []string{""}, numbers: map[string]uint32{"": 0}}
		x.fill(x.small.add)
		x.smallLimit = 2*x.small.size() + 1024
	}
	_, name := merkle.SplitPath(path)
	for _, dir := range x.small.in[keyOf(name, e)] {
		if other := merkle.Join(x.small.dirs[dir], name); other != path && x.holds(other, e) {
			return other
		}
	}
	return ""
}

// noteSmall is Note for the small files. It drops an index of which much is out of date.
func (x *Index) noteSmall(path string, e *merkle.Entry) {
	if x.small == nil {
		return
	}
	if x.small.add(path, e); x.small.size() > x.smallLimit+x.catalog.RecordCount() {
		x.small = nil
	}
}

func (s *smallIndex) size() int { return len(s.in) + len(s.dirs) }

func (s *smallIndex) add(path string, e *merkle.Entry) {
	if !isSmall(e) {
		return
	}
	dir, name := merkle.SplitPath(path)
	number, known := s.numbers[dir]
	if !known {
		number = uint32(len(s.dirs))
		s.dirs, s.numbers[dir] = append(s.dirs, dir), number
	}
	if key := keyOf(name, e); s.in[key][1] != number {
		s.in[key] = [2]uint32{s.in[key][1], number}
	}
}
