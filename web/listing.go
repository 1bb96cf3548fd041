package web

import (
	"net/http"
	"strconv"
	"strings"
	"sync"
)

// pageSize is how many rows of a long list one request returns.
const pageSize = 50

// pageOf returns the page of a list that starts at the field "offset", or the last page if the list is shorter.
func pageOf[T any](r *http.Request, list []T) (rows []T, offset int) {
	offset, _ = strconv.Atoi(r.FormValue("offset")) // 0 if it is absent
	offset = max(0, min(offset, (len(list)-1)/pageSize*pageSize))
	return append([]T{}, list[offset:min(offset+pageSize, len(list))]...), offset
}

// searcher returns a function that reports whether a path contains the field "search", in any case.
func searcher(r *http.Request) func(path string) bool {
	wanted := strings.ToLower(r.FormValue("search"))
	return func(path string) bool { return wanted == "" || strings.Contains(strings.ToLower(path), wanted) }
}

// A snapshot keeps the last long list that a daemon has returned, so that paging and searching do not ask for it again.
// The page changes the field "snapshot" when it wants a fresh list.
type snapshot[T any] struct {
	mu    sync.Mutex
	key   [3]string
	value T
}

// get returns the list for a request. The caller must not modify it.
func (s *snapshot[T]) get(r *http.Request, load func() (T, error)) (T, error) {
	key := [3]string{r.PathValue("folder"), r.FormValue("path"), r.FormValue("snapshot")}
	s.mu.Lock()
	value, known := s.value, s.key == key && key[2] != ""
	s.mu.Unlock()
	if known {
		return value, nil
	}
	value, err := load()
	if err == nil {
		s.mu.Lock()
		s.key, s.value = key, value
		s.mu.Unlock()
	}
	return value, err
}
