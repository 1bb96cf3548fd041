package triage

import (
	"resonate/internal/folder/index"
	"resonate/internal/folder/samefile"
	"resonate/merkle"
)

// Moves finds the deleted files that are still there under another name, which are no part of a burst. A new file may
// be a deleted one under another inode: after cp and rm, after a save by rename, or after each mount of a FAT disk.
type Moves struct {
	files    map[samefile.Key]bool
	copies   map[samefile.Fingerprint]int // the new files that are not read
	contents map[merkle.Hash]int          // of those that are read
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

// Claim reports whether a deleted file is among those that were added. Each new file stands for one deleted file.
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
