// Package pathwatch lets a daemon check a few small files regularly, without touching their disk while they stay the
// same.
//
// The kernel queues an event before the call that changes a file returns, and each function here first takes the queued
// events. So it sees every change that was complete when it was called, as a look at the disk would. Where the kernel
// cannot report changes, the functions do look at the disk: before Enable, on network file systems, beyond the limits
// of inotify, and on other systems than Linux.
package pathwatch

import (
	"errors"
	"io/fs"
	"os"
	"sync"

	"resonate/durable"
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
type result struct {
	mark mark
	data []byte
	err  error
}

// The last result of ReadFile and of Missing, for each path that can be watched.
var contents, presence sync.Map

// recall returns the last result of look, or else a new one. It does not remember failures, except a missing file.
func recall(results *sync.Map, path string, look func() ([]byte, error)) ([]byte, error) {
	if last, ok := results.Load(path); ok && last.(result).mark.holds() {
		return last.(result).data, last.(result).err
	}
	r := result{mark: markOf(path)}
	if r.data, r.err = look(); r.mark.holds() && (r.err == nil || errors.Is(r.err, fs.ErrNotExist)) {
		results.Store(path, r)
	}
	return r.data, r.err
}

// ReadFile is os.ReadFile for a small file that is read regularly. The caller must not change the result.
func ReadFile(path string) ([]byte, error) {
	return recall(&contents, path, func() ([]byte, error) { return durable.ReadFile(path) })
}

// Missing reports whether it is certain that nothing exists at a path.
func Missing(path string) bool {
	_, err := recall(&presence, path, func() ([]byte, error) {
		_, err := os.Stat(path)
		return nil, err
	})
	return errors.Is(err, fs.ErrNotExist)
}
