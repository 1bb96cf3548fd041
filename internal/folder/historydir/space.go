package historydir

import (
	"time"

	"resonate/internal/folder/historyname"
	"resonate/pkg/fs/safefs"
)

// A Space is an amount of a file system: bytes in whole blocks, as du counts them, and inodes.
type Space struct{ Bytes, Inodes int64 }

func (s Space) plus(t Space) Space  { return Space{s.Bytes + t.Bytes, s.Inodes + t.Inodes} }
func (s Space) minus(t Space) Space { return Space{s.Bytes - t.Bytes, s.Inodes - t.Inodes} }
func (s Space) part(n int64) Space  { return Space{s.Bytes / n, s.Inodes / n} }

// isCovered reports whether nothing is left of a need.
func (s Space) isCovered() bool { return s.Bytes <= 0 && s.Inodes <= 0 }

// inodeBytes is the least that an inode counts. So a limit in bytes also bounds empty files and links.
const inodeBytes = 256

// A Usage is how much a history holds.
type Usage struct {
	Space              // of the versions, their directories, and the notes of long names
	Versions int       // files and links
	Newest   time.Time // the time of the newest version
	Oldest   time.Time
}

// spaceOf returns the space of one name in the history, with its note if it has one. What is gone takes none.
func (h *History) spaceOf(file string) (info safefs.Info, space Space) {
	info, bytes, err := h.root.Allocated(file)
	if err != nil {
		return info, space
	}
	space = Space{max(bytes, inodeBytes), 1}
	if historyname.NeedsNote(file) {
		_, note := h.spaceOf(historyname.NotePath(file))
		space = space.plus(note)
	}
	return info, space
}

// A linkedFile is a file with several names. Its space counts once.
type linkedFile struct {
	inode uint64
	space Space
	names int64
}
