package folder

import (
	"os"
	"sync"
	"sync/atomic"

	"resonate/pkg/fs/safefs"
)

// Fstat is safefs.Fstat for an open file of the folder, but returns the mode that the file has without its mark.
func (fo *Folder) Fstat(f *os.File) (safefs.Info, error) {
	return fo.Unmarked(func() (safefs.Info, error) { return safefs.Fstat(f) })
}

// Unmarked calls stat for an open file of the folder, and returns the result with the mode that the file has without
// its mark.
func (fo *Folder) Unmarked(stat func() (safefs.Info, error)) (safefs.Info, error) {
	for {
		undone := fo.Shown.undone.Load()
		info, err := stat()
		if shown := fo.Shown.Of(info); err != nil || undone == fo.Shown.undone.Load() {
			return shown, err
		}
	}
}

// ShownModes remembers the write bits that marked files have lost. It is safe for concurrent use.
type ShownModes struct {
	undone atomic.Uint64 // counts the marks taken away
	count  atomic.Int64
	mu     sync.RWMutex
	bits   map[uint64]uint32 // by inode

	modeless bool // the disk stores no modes; set when the folder is opened
}

// Of returns info with the mode that the file has without its mark. A file with any write bit keeps its mode: a user
// has made it writable since.
func (s *ShownModes) Of(info safefs.Info) safefs.Info {
	if s.modeless {
		return withPlainMode(info)
	}
	if info.Kind == safefs.File && info.Mode&WriteBits == 0 && s.count.Load() > 0 {
		s.mu.RLock()
		info.Mode |= s.bits[info.Inode]
		s.mu.RUnlock()
	}
	return info
}

// Put notes which bits a file is about to lose.
func (s *ShownModes) Put(inode uint64, bits uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bits == nil {
		s.bits = make(map[uint64]uint32)
	}
	s.bits[inode] = bits
	s.count.Store(int64(len(s.bits)))
}

// Drop notes that a file has its bits back.
func (s *ShownModes) Drop(inode uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.bits, inode)
	s.count.Store(int64(len(s.bits)))
	s.undone.Add(1)
}
