package watcher

import (
	"maps"
	"path"
	"slices"
	"strings"
	"time"
)

// collectCloses collects the files that writers have closed so far, to be reported with the next batch.
func (w *Watcher) collectCloses() {
	names, lost := w.feed.closes.take()
	if lost || len(w.closed) > pendingMax {
		w.closed = make(map[string]bool)
		w.rescanAfterWalk(".")
	}
	for name := range names {
		rel, ok := strings.CutPrefix(name, w.prefix)
		switch f := w.settling.files[rel]; {
		case !ok || !w.dirs.has(path.Dir(rel)) || w.o.Skip(rel):
		case f != nil && f.state == pausing:
			f.closed = true
		default:
			w.closed[rel] = true
		}
	}
}

// touched classifies an attribute event. It may hide a content change: a file may have been written through a memory
// map, and its mtime reset.
func (w *Watcher) touched(rel string) Change {
	w.collectCloses()
	if w.closed[rel] || w.o.Busy(rel) {
		return Content
	}
	return Attributes
}

// publishClosed passes the collected files on to Closed, except those that the next batch reports as written.
// That includes the files that were settling: no change that was made after their close is reported before them, unless
// they pause.
func (w *Watcher) publishClosed() {
	for rel := range w.closed {
		if f := w.settling.files[rel]; f != nil && !w.o.Busy(rel) {
			w.check(rel, f, time.Now())
		}
	}
	if w.o.Ordered != nil && w.o.Ordered() {
		w.endPauses(".")
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for rel := range w.closed {
		if f := w.settling.files[rel]; f != nil && f.state == pausing {
			f.closed = true
		} else if w.pending.at(rel) < Content {
			w.closedOut[rel] = true
		} else {
			w.pending.closed = append(w.pending.closed, rel)
		}
	}
	clear(w.closed)
}

// Closed returns the files that a writer has closed since the last call. A batch, possibly empty, is delivered whenever
// there are some. Files that the batch reports as written are omitted. The others may have changed without any event,
// so the caller must compare each with its known state. Closes are detected only on Linux, and only in directories for
// which a second watch is available.
func (w *Watcher) Closed() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.closedOut) == 0 {
		return nil
	}
	list := slices.Sorted(maps.Keys(w.closedOut))
	w.closedOut = make(map[string]bool)
	return list
}
