package watcher

import (
	"maps"
	"path"
	"time"
)

// This file has the pace of polling, where changes raise no events. A poll of a large folder is followed by a long
// pause, during which the reader checks the recently changed files.

// polledFiles are the files in watched directories whose writes raise no event.
type polledFiles struct {
	count    int
	interval time.Duration
}

func (w *Watcher) polledFiles() polledFiles {
	if l := w.library.Load(); l != nil {
		return polledBy(l)
	}
	return polledFiles{}
}

// interval returns the longest time between two checks of a polled file, or 0 if nothing is polled. The caller is Run,
// or holds mu.
func (w *Watcher) interval(files polledFiles) (longest time.Duration) {
	if len(w.uncovered) > 0 || w.remote != "" { // a rescan begins at the first tick after its rest
		longest = time.Duration(w.rest.Load()).Truncate(w.t.poll) + w.t.poll
	}
	if files.count > 0 {
		longest = max(longest, files.interval)
	}
	return longest
}

// pollRecent has the reader check the recently changed files, if polls are rarer than ticks.
func (w *Watcher) pollRecent() {
	files := w.polledFiles()
	if w.o.Recent == nil || w.interval(files) <= w.t.poll {
		return
	}
	all, uncovered := files.count > 0 || w.remote != "" || w.uncovered["."] != nil, maps.Clone(w.uncovered)
	w.o.Recent(func(file string) bool {
		for dir := path.Dir(file); !all && dir != "."; dir = path.Dir(dir) {
			if uncovered[dir] != nil {
				return true
			}
		}
		return all
	})
}
