package triage

import (
	"resonate/index"
	"resonate/merkle"
)

// A File identifies a file across renames.
type File struct {
	Inode       uint64
	Size, MTime int64
}

// FileOf returns the File that a record describes.
func FileOf(d index.Disk) File { return File{d.Inode, d.Size, d.MTime} }

// A rewritten identifies a file across renames, and writes that leave its content.
type rewritten struct {
	inode   uint64
	content merkle.Hash
}

// Moves finds the deleted files that are still there under another name, which are no part of a burst.
type Moves struct {
	files     map[File]bool
	rewritten map[rewritten]bool
	copies    map[File]int // without their inodes
}

// NewMoves returns a Moves that knows no file.
func NewMoves() Moves {
	return Moves{make(map[File]bool), make(map[rewritten]bool), make(map[File]int)}
}

// Add adds a file that is on the disk. content is zero if it is not read yet. A new file may be the copy of a deleted
// one: a move by cp and rm changes the inode, and so does each mount of a FAT disk.
func (m Moves) Add(d index.Disk, content merkle.Hash, isNew bool) {
	m.files[FileOf(d)] = true
	if !content.IsZero() {
		m.rewritten[rewritten{d.Inode, content}] = true
	}
	if isNew {
		m.copies[File{Size: d.Size, MTime: d.MTime}]++
	}
}

// Claim reports whether a deleted file is among those that were added. Each copy stands for one deleted file.
func (m Moves) Claim(d index.Disk, content merkle.Hash) bool {
	copied := File{Size: d.Size, MTime: d.MTime}
	m.copies[copied]--
	return m.copies[copied] >= 0 || m.files[FileOf(d)] || m.rewritten[rewritten{d.Inode, content}]
}
