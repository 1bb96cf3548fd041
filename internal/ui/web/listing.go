package web

import (
	"net/http"
	"strconv"
	"sync"

	"resonate/internal/control"
	"resonate/pkg/text/namesearch"
)

// pageSize is how many rows of a long list one request returns.
const pageSize = 50

// pageOf returns the page of a list that starts at the field "offset", or the last page if the list is shorter.
func pageOf[T any](r *http.Request, list []T) (rows []T, offset int) {
	offset = max(0, min(offsetOf(r), (len(list)-1)/pageSize*pageSize))
	return append([]T{}, list[offset:min(offset+pageSize, len(list))]...), offset
}

// maxOffset is beyond the end of any list.
const maxOffset = 1 << 28

// offsetOf returns the field "offset", or 0.
func offsetOf(r *http.Request) int {
	offset, _ := strconv.Atoi(r.FormValue("offset"))
	return min(max(offset, 0), maxOffset)
}

// searcher returns a function that reports whether a path matches the field "search".
func searcher(r *http.Request) func(path string) bool {
	return namesearch.Parse(r.FormValue("search")).Matches
}

// listFiles returns a page of the directory "path", or of the names below it that match "search".
func listFiles(r *http.Request, client *control.Client) (any, error) {
	q := control.BrowseQuery{Path: r.FormValue("path"), Search: r.FormValue("search"), Limit: pageSize}
	q.Offset, _ = strconv.Atoi(r.FormValue("offset")) // 0 if it is absent
	return control.Browse(r.Context(), client, q)
}

// A snapshot keeps the last long list that a daemon has returned, so that paging and searching do not ask for it again.
// The page changes the field "snapshot" when it wants a fresh list.
type snapshot[T any] struct {
	mu    sync.Mutex
	key   [3]string
	size  int // that was asked for
	value T
}

// get returns the list for a request, with at least size rows; 0 means all. The caller must not modify it.
func (s *snapshot[T]) get(r *http.Request, size int, load func() (T, error)) (T, error) {
	key := [3]string{r.PathValue("folder"), r.FormValue("path"), r.FormValue("snapshot")}
	s.mu.Lock()
	value, known := s.value, s.key == key && key[2] != "" && (s.size == 0 || size > 0 && size <= s.size)
	s.mu.Unlock()
	if known {
		return value, nil
	}
	value, err := load()
	if err == nil {
		s.mu.Lock()
		s.key, s.size, s.value = key, size, value
		s.mu.Unlock()
	}
	return value, err
}
