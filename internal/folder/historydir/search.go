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
	unread   map[int64][]string     // by size
	read     map[string]merkle.Hash // by file
	files    map[merkle.Hash]string
}

// Find returns a whole file in the history that has a content, and its blocks; "" if there is none. It reads only the
// files of the right size, and each once.
func (h *History) Find(ctx context.Context, size int64, content merkle.Hash) (string, merkle.BlockList) {
	s := &h.search
	before := s.listings.Load()
	s.mu.Lock()
	defer s.mu.Unlock()
	// The file may just have come to the history. Calls that wait at the same time share one listing.
	if s.files[content] == "" && s.listings.Load() == before {
		s.list(h)
	}
	for s.files[content] == "" && len(s.unread[size]) > 0 && ctx.Err() == nil {
		file := s.unread[size][0]
		s.unread[size] = s.unread[size][1:]
		if x, err := h.indexOf(ctx, file); err == nil {
			root := x.list.Root()
			if s.read[file], s.files[root] = root, file; root == content {
				return file, x.list
			}
		}
	}
	if file := s.files[content]; file != "" {
		if x, err := h.indexOf(ctx, file); err == nil && x.list.Root() == content {
			return file, x.list
		}
		delete(s.files, content)
	}
	return "", nil
}

func (s *contentSearch) list(h *History) {
	s.listings.Add(1)
	before := s.read
	s.unread, s.read, s.files = make(map[int64][]string), make(map[string]merkle.Hash), make(map[merkle.Hash]string)
	_ = h.Kept("", func(k control.Kept) error { // what cannot be listed is not found
		if root, known := before[k.File]; known {
			s.read[k.File], s.files[root] = root, k.File
		} else if k.Kind == merkle.File.String() && !isDifference(k.File) {
			s.unread[k.Size] = append(s.unread[k.Size], k.File)
		}
		return nil
	})
}
