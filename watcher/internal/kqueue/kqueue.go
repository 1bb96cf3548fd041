//go:build unix

// Package kqueue watches directories on FreeBSD and macOS, and reports changes as fsnotify does on Linux.
//
// kqueue(2) watches open descriptors. A directory's descriptor says only that some name in it has changed, so the
// directory is listed and compared with its last listing. Only a file's own descriptor reports writes. The descriptors
// are limited by a budget: directories come first, then the files that have changed most recently. The other files are
// polled.
//
// The kqueue backend of fsnotify is not used. It opens every file without a limit, follows symbolic links, stops
// listing a directory at a dangling link, and keeps the files of a moved directory under their old names.
package kqueue

import (
	"container/list"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fsnotify/fsnotify"
	"golang.org/x/sys/unix"
)

// Options configure a Watcher.
type Options struct {
	Budget   *Budget       // may be shared
	Interval time.Duration // the least time between two polls
	// Barrier is a directory, or "". A file that is written there is reported after all changes that preceded it,
	// including those that only a poll finds.
	Barrier string
}

// A Watcher reports changes of the entries of directories. Its methods may be called from any goroutine.
//
// Unlike inotify, it cannot see a name that is created and removed between two listings. So each poll reports a Write
// of the directories that have changed since the last one.
type Watcher struct {
	Events chan fsnotify.Event
	Errors chan error // receives fsnotify.ErrEventOverflow if the queue fails

	o       Options
	queue   *queue
	closing chan struct{}
	done    chan struct{}
	rest    atomic.Int64 // pollRest times the duration of the last poll

	mu     sync.Mutex
	dirs   map[string]*dir    // by path
	dirFDs map[int]*dir       // the same, by descriptor
	files  map[identity]*file // those that have a descriptor
	fds    map[int]*file      // the same, by descriptor
	recent list.List          // the same, the most recently changed first
	polled int                // names of regular files that have no descriptor
	found  map[string]fsnotify.Op
	// Files that have lost a name. They stay open until the end of the pass, which may find them under another name.
	unlinked []*file
	unranked bool // a new directory has files for which there was no room
}

// New starts a Watcher. The caller must call Close.
func New(o Options) (*Watcher, error) {
	q, err := openQueue()
	if err != nil {
		return nil, err
	}
	w := &Watcher{
		Events: make(chan fsnotify.Event, 1024), Errors: make(chan error),
		o: o, queue: q, closing: make(chan struct{}), done: make(chan struct{}),
		dirs: make(map[string]*dir), dirFDs: make(map[int]*dir),
		files: make(map[identity]*file), fds: make(map[int]*file), found: make(map[string]fsnotify.Op),
	}
	o.Budget.watchers.Add(1)
	go w.run()
	return w, nil
}

// Close releases all descriptors, and closes Events and Errors. It must be the last call.
func (w *Watcher) Close() error {
	close(w.closing)
	w.queue.interrupt()
	<-w.done
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, d := range w.dirs {
		w.dropDir(d)
	}
	w.queue.close()
	w.o.Budget.watchers.Add(-1)
	return nil
}

// Add watches a directory, without its subdirectories. The error is EMFILE if directories have used up the budget.
func (w *Watcher) Add(path string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.addDir(path); err != nil {
		return &fs.PathError{Op: "watch", Path: path, Err: err}
	}
	return nil
}

// Remove ends the watch of a directory.
func (w *Watcher) Remove(path string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	d := w.dirs[path]
	if d == nil {
		return fsnotify.ErrNonExistentWatch
	}
	w.dropDir(d)
	return nil
}

// WatchList returns the watched directories, in no order.
func (w *Watcher) WatchList() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Collect(maps.Keys(w.dirs))
}

// Polled returns the number of regular files in watched directories for which the budget has no descriptor.
func (w *Watcher) Polled() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return max(len(w.files)+w.polled-w.o.Budget.forFiles(), 0)
}

// Interval returns the present pause between two polls.
func (w *Watcher) Interval() time.Duration { return max(w.o.Interval, time.Duration(w.rest.Load())) }

// FileLimit returns how many descriptors this process can have open. The machine's total counts only half, because all
// programs share it.
func FileLimit() int {
	limit := 1 << 20
	var r unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &r) == nil {
		limit = int(min(uint64(r.Cur), uint64(limit)))
	}
	if process, machine := kernelLimits(); process > 0 && machine > 0 {
		limit = min(limit, process, machine/2)
	}
	return limit
}
