package folder

import (
	"context"
	"sync"
	"time"

	"resonate/control"
	"resonate/merkle"
)

// relistTime is how long a HistorySearch uses one listing of the history. Very many files may be looked for at once.
const relistTime = 2 * time.Second

// A HistorySearch finds files in the history by their content. It reads only those of the right size, and each once.
// The zero value is ready, and safe for concurrent use.
type HistorySearch struct {
	mu     sync.Mutex
	listed time.Time
	unread map[int64][]string     // by size
	read   map[string]merkle.Hash // by file
	files  map[merkle.Hash]string
}

// Find returns a whole file in the history that has a content, and its blocks; "" if there is none.
func (s *HistorySearch) Find(ctx context.Context, fo *Folder, size int64, content merkle.Hash) (string, merkle.BlockList) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.files[content] == "" && time.Since(s.listed) > relistTime {
		s.list(fo)
	}
	for s.files[content] == "" && len(s.unread[size]) > 0 && ctx.Err() == nil {
		file := s.unread[size][0]
		s.unread[size] = s.unread[size][1:]
		if x, err := fo.indexOf(ctx, file); err == nil {
			root := x.list.Root()
			if s.read[file], s.files[root] = root, file; root == content {
				return file, x.list
			}
		}
	}
	if file := s.files[content]; file != "" {
		if x, err := fo.indexOf(ctx, file); err == nil && x.list.Root() == content {
			return file, x.list
		}
		delete(s.files, content)
	}
	return "", nil
}

func (s *HistorySearch) list(fo *Folder) {
	before := s.read
	s.unread, s.read, s.files = make(map[int64][]string), make(map[string]merkle.Hash), make(map[merkle.Hash]string)
	_ = fo.Kept("", func(k control.Kept) error { // what cannot be listed is not found
		if root, known := before[k.File]; known {
			s.read[k.File], s.files[root] = root, k.File
		} else if k.Kind == merkle.File.String() && !isDifference(k.File) {
			s.unread[k.Size] = append(s.unread[k.Size], k.File)
		}
		return nil
	})
	s.listed = time.Now()
}
