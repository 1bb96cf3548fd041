package triage

import (
	"resonate/internal/folder/index"
	"resonate/internal/folder/samefile"
	"resonate/merkle"
)

// This file keeps the deletions that belong to renames from counting towards a burst.

// Moves finds the deleted files that still exist under another name. It matches them by inode, and also by content or,
// before they are hashed, by size and mtime, because the inode changes with cp and rm, with a save by rename, and with
// each mount of a FAT disk.
type Moves struct {
	files    map[samefile.Key]bool
	copies   map[samefile.Fingerprint]int // counts the new files that are not hashed yet
	contents map[merkle.Hash]int          // counts the new files that are hashed
}

// NewMoves returns a Moves that knows no file.
func NewMoves() Moves {
	return Moves{make(map[samefile.Key]bool), make(map[samefile.Fingerprint]int), make(map[merkle.Hash]int)}
}

// Add adds a file that is on the disk. content is zero if it is not read yet.
func (m Moves) Add(d index.Disk, content merkle.Hash, isNew bool) {
	m.files[samefile.KeyOf(d)] = true
	switch {
	case isNew && content.IsZero():
		m.copies[samefile.FingerprintOf(d)]++
	case isNew:
		m.contents[content]++
	}
}

// Claim reports whether a deleted file is among the files on disk that Add was called with. A new file that matches
// only by its content or its metadata is used for one deletion at most.
func (m Moves) Claim(d index.Disk, content merkle.Hash) bool {
	copied := samefile.FingerprintOf(d)
	switch {
	case m.contents[content] > 0:
		m.contents[content]--
	case m.copies[copied] > 0:
		m.copies[copied]--
	default:
		return m.files[samefile.KeyOf(d)]
	}
	return true
}
