package historydir

import (
	"context"
	"errors"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/historyname"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A spare is the newest version of a large file in the history, if it is stored whole. A patch makes the next version
// from it (patch.go).
type spare struct {
	path string      // of which it is a version
	file string      // in the history
	info safefs.Info // list is valid as long as the file matches this
	list merkle.BlockList
}

// spares remembers the blocks of the latest spares, so that these need not be read. It is safe for concurrent use.
type spares struct {
	mu     sync.Mutex
	known  []*spare    // oldest first
	failed atomic.Bool // a write to a possible spare has failed, so from now on every spare is read
}

// maxSpareBlocks limits the cached block lists besides the newest: 9 MiB, for about 32 GiB of files.
const maxSpareBlocks = 1 << 18

func (s *spares) add(one *spare) {
	s.forget(one.path)
	s.mu.Lock()
	defer s.mu.Unlock()
	blocks := 0
	for i, other := range slices.Backward(s.known) {
		if blocks += len(other.list); blocks > maxSpareBlocks {
			s.known = slices.Delete(s.known, 0, i+1)
			break
		}
	}
	s.known = append(s.known, one)
}

func (s *spares) forget(path string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.known = slices.DeleteFunc(s.known, func(one *spare) bool { return one.path == path })
}

// of returns the cached spare of path, or nil.
func (s *spares) of(path string) *spare {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.known, func(one *spare) bool { return one.path == path }); i >= 0 {
		return s.known[i]
	}
	return nil
}

// KeepSpare is Keep for a large file, and also caches it as a spare with the blocks of list, if it still matches disk.
func (h *History) KeepSpare(from, p string, disk index.Disk, list merkle.BlockList) error {
	file, err := h.archive(from, p)
	if err != nil {
		h.log.Debug("a displaced file is not in the history yet", "path", p, "cause", err)
		return err
	}
	busy, err := h.root.BusyWriting(file)
	info, statErr := h.root.Lstat(file)
	if errors.Join(err, statErr) == nil && !busy && folder.SameDisk(disk, info) && !h.spares.failed.Load() {
		h.spares.add(&spare{p, file, info, list})
	}
	return nil
}

// errNoSpare means that the history has no version from which a patch could start.
var errNoSpare = errors.New("the history has no full version of a similar size")

// findSpare returns the spare of a path, if it is usable for a version of size bytes. It reads the file unless its
// blocks are cached.
func (h *History) findSpare(ctx context.Context, p string, size int64) (*spare, error) {
	s := h.spares.of(p)
	if s == nil || !h.spareUnchanged(s) {
		files, err := h.versions(KeptPath(p, time.Now()))
		if len(files) == 0 && len(path.Base(p)) > historyname.Short {
			files, err = h.versions(keptPath(p, time.Now(), historyname.Short))
		}
		if len(files) == 0 {
			return nil, errors.Join(errNoSpare, err)
		}
		s = &spare{path: p, file: files[len(files)-1]}
		if s.info, err = h.root.Lstat(s.file); err != nil {
			return nil, err
		}
	}
	// If the clock was set back, a file displaced now would not sort as the newer version.
	_, at, _ := historyname.Parse(path.Base(s.file))
	if isDifference(s.file) || !at.Before(time.Now()) || s.info.Links != 1 || s.info.Mode&folder.Unlocked != folder.Unlocked ||
		s.info.Size < MinDeltaSize || max(s.info.Size-size, size-s.info.Size) > size/patchedPart {
		return nil, errNoSpare
	}
	if err := h.tryLease(s); err != nil || s.list != nil {
		return s, err
	}
	return s, h.readSpare(ctx, s)
}

func (h *History) spareUnchanged(s *spare) bool {
	info, err := h.root.Lstat(s.file)
	return err == nil && info == s.info
}

// tryLease finds out whether a patch would get its lease.
func (h *History) tryLease(s *spare) error {
	h.thinning.RLock()
	defer h.thinning.RUnlock()
	defer h.root.PauseSyncs()()
	f, err := h.root.Lease("patch.try", s.file)
	if err != nil {
		return err
	}
	return f.Close()
}

// readSpare splits a spare into blocks, and caches them. It bypasses the page cache, because the disk may have lost a
// write that memory still has. A patch checks that the file still matches s.info.
func (h *History) readSpare(ctx context.Context, s *spare) error {
	f, err := h.root.OpenFile(s.file)
	if err != nil {
		return err
	}
	defer f.Close()
	if s.list, _, err = merkle.SplitFile(h.folder.Reader(ctx, folder.PastCache(f), false), nil); err != nil {
		return err
	}
	if s.list.Size() != s.info.Size {
		return errSpareChanged
	}
	h.spares.add(s)
	return nil
}

var errSpareChanged = errors.New("the version in the history was modified")
