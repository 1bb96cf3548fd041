package historydir

import (
	"context"
	"sync"
	"sync/atomic"

	"resonate/internal/control"
	"resonate/merkle"
)

// A contentSearch remembers what Find has listed and read. The zero value is ready, and safe for concurrent use.
type contentSearch struct {
	mu       sync.Mutex
	listings atomic.Uint64          // how many have begun
	unread   map[int64][]version    // by size
	read     map[string]merkle.Hash // by file
	files    map[merkle.Hash]version
}

// A version is a file in the history, and the path that it had.
type version struct{ file, path string }

// Find returns a whole file in the history that has a content, the path that it had, and its blocks; "" if there is
// none. It reads only the files of the right size, and each once. It leaves out the versions of ignored paths.
func (h *History) Find(ctx context.Context, size int64, content merkle.Hash) (file, path string, _ merkle.BlockList) {
	s := &h.search
	before := s.listings.Load()
	s.mu.Lock()
	defer s.mu.Unlock()
	usable := func(v version) bool { return v.file != "" && h.folder.Rules.MaySend(v.path) }
	// The file may just have come to the history. Calls that wait at the same time share one listing.
	if !usable(s.files[content]) && s.listings.Load() == before {
		s.list(h)
	}
	for !usable(s.files[content]) && len(s.unread[size]) > 0 && ctx.Err() == nil {
		v := s.unread[size][0]
		if s.unread[size] = s.unread[size][1:]; !usable(v) {
			continue
		}
		if x, err := h.indexOf(ctx, v.file); err == nil {
			root := x.list.Root()
			if s.read[v.file], s.files[root] = root, v; root == content {
				return v.file, v.path, x.list
			}
		}
	}
	if v := s.files[content]; usable(v) {
		if x, err := h.indexOf(ctx, v.file); err == nil && x.list.Root() == content {
			return v.file, v.path, x.list
		}
		delete(s.files, content)
	}
	return "", "", nil
}

func (s *contentSearch) list(h *History) {
	s.listings.Add(1)
	before := s.read
	s.unread, s.read, s.files = make(map[int64][]version), make(map[string]merkle.Hash), make(map[merkle.Hash]version)
	_ = h.Kept("", func(k control.HistoryVersion) error { // what cannot be listed is not found
		switch root, known := before[k.File]; {
		case known && h.folder.Rules.MaySend(k.Path):
			s.read[k.File], s.files[root] = root, version{k.File, k.Path}
		case k.Kind == merkle.File.String() && !isDifference(k.File):
			s.unread[k.Size] = append(s.unread[k.Size], version{k.File, k.Path})
		}
		return nil
	})
}
