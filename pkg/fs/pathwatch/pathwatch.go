// Package pathwatch lets a daemon check a few small files regularly, without touching their disk while they stay the
// same.
//
// The kernel queues an event before the call that changes a file returns, and each function here first takes the queued
// events. So it sees every change that was complete when it was called, as a look at the disk would. Where the kernel
// cannot report changes, the functions do look at the disk: before Enable, on network file systems, beyond the limits
// of inotify, and on other systems than Linux.
//
// Results are kept for the life of the process, so a path must not come from a stranger.
package pathwatch

import (
	"errors"
	"io/fs"
	"os"
	"sync"

	"resonate/pkg/fs/durable"
)

// A Watch tracks one path. The zero value is ready. It is not safe for concurrent use.
type Watch struct{ mark mark }

// Changed reports whether the file at an absolute path may have been written, created, removed or replaced since the
// previous call. For a directory, its contents do not count. Look at the path after the call, and not before it.
func (w *Watch) Changed(path string) bool {
	if w.mark.holds() {
		return false
	}
	w.mark = markOf(path)
	return true
}

// A result is the outcome of a look at a path, which is valid while its mark holds.
type result[T any] struct {
	mark  mark
	value T
	err   error
}

// A memory has the last result of one kind of look, for each path that can be watched.
type memory[T any] struct {
	watch   func(path string) mark
	look    func(path string) (T, error)
	results sync.Map
}

var (
	contents = memory[[]byte]{watch: markOf, look: durable.ReadFile}
	presence = memory[fs.FileInfo]{watch: markOf, look: os.Stat}
	listings = memory[[]fs.DirEntry]{watch: markOfEntries, look: os.ReadDir}
)

// recall returns the last result, or else a new one. It does not remember failures, except a missing file.
func (m *memory[T]) recall(path string) (T, error) {
	last, _ := m.results.Load(path)
	r, _ := last.(result[T])
	if r.mark.holds() {
		return r.value, r.err
	}
	r.mark = m.watch(path)
	if r.value, r.err = m.look(path); r.mark.holds() && (r.err == nil || errors.Is(r.err, fs.ErrNotExist)) {
		m.results.Store(path, r)
	}
	return r.value, r.err
}

// ReadFile is os.ReadFile for a small file that is read regularly. The caller must not change the result.
func ReadFile(path string) ([]byte, error) { return contents.recall(path) }

// ReadDir is the same for os.ReadDir.
func ReadDir(path string) ([]fs.DirEntry, error) { return listings.recall(path) }

// Missing reports whether it is certain that nothing exists at a path.
func Missing(path string) bool {
	_, err := presence.recall(path)
	return errors.Is(err, fs.ErrNotExist)
}
