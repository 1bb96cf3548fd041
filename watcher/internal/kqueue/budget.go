//go:build unix

package kqueue

import (
	"cmp"
	"slices"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// A Budget is the descriptors that the Watchers of a process may hold together. Directories come first. What they leave
// is divided evenly among the Watchers, for files.
type Budget struct {
	Limit int

	watchers, dirs, files atomic.Int64
}

// forFiles returns how many files one Watcher may hold.
func (b *Budget) forFiles() int {
	return max(b.Limit-int(b.dirs.Load()), 0) / max(int(b.watchers.Load()), 1)
}

// hasRoom reports whether a further file may get a descriptor.
func (w *Watcher) hasRoom() bool {
	b := w.o.Budget
	return len(w.files) < b.forFiles() && int(b.dirs.Load()+b.files.Load()) < b.Limit
}

// makeRoom frees one of this Watcher's files if there is no room for another. It reports whether there is now.
func (w *Watcher) makeRoom() bool {
	if !w.hasRoom() {
		w.keepFiles(len(w.files) - 1)
	}
	return w.hasRoom()
}

// makeRoomForDir fails if directories have the whole budget. The files of other Watchers yield at their next poll.
func (w *Watcher) makeRoomForDir() bool {
	w.makeRoom()
	return int(w.o.Budget.dirs.Load()) < w.o.Budget.Limit
}

// keepFiles closes all files but the n that have changed most recently.
func (w *Watcher) keepFiles(n int) {
	for w.recent.Len() > max(n, 0) {
		w.closeFile(w.recent.Back().Value.(*file))
	}
}

// holdNewest gives the descriptors to the files with the latest mtimes. Those that were listed first have had them.
func (w *Watcher) holdNewest() {
	var all []*entry
	for _, d := range w.dirs {
		for _, e := range d.entries {
			if e.state.is(unix.S_IFREG) {
				all = append(all, e)
			}
		}
	}
	slices.SortFunc(all, func(a, b *entry) int { return cmp.Compare(a.state.mtime, b.state.mtime) })
	for _, e := range all[max(len(all)-w.o.Budget.forFiles(), 0):] {
		if e.file == nil {
			w.hold(e)
		}
		if e.file != nil {
			w.recent.MoveToFront(e.file.recent)
		}
	}
}
