// Package unpacking delays new paths whose rule file may be yet to come. An archive or a copy has its files in any
// order, so .env can be on the disk long before the .gitignore that lists it.
//
// The new paths below one synced directory wait until no more have appeared there for a moment. New directories wait
// too, so a whole project stays together.
package unpacking

import (
	"maps"
	"time"

	"resonate/merkle"
)

const (
	quiet   = 2 * time.Second
	longest = time.Minute // for a program that never stops creating files
)

// Waits has the new paths of one folder.
type Waits struct {
	Tree    *merkle.Tree
	Applies func(dir string) bool // reports whether new paths in a directory wait

	found  map[string]time.Time // by new path, while it waits
	ended  map[string]time.Time // by new path, afterwards
	latest map[string]time.Time // by the synced directory above them
	swept  time.Time
}

// Note notes a path that was created or changed.
func (w *Waits) Note(path string, now time.Time) {
	dir, _ := merkle.SplitPath(path)
	above := w.syncedAbove(path)
	if !w.Applies(dir) && !w.Applies(above) || w.Tree.Get(path).Live() {
		return
	}
	if w.found == nil {
		w.found, w.ended, w.latest = make(map[string]time.Time), make(map[string]time.Time), make(map[string]time.Time)
	}
	if now.Sub(w.swept) > longest {
		expired := func(_ string, at time.Time) bool { return now.Sub(at) > 2*longest }
		maps.DeleteFunc(w.found, expired)
		maps.DeleteFunc(w.latest, expired)
		maps.DeleteFunc(w.ended, expired)
		w.swept = now
	}
	if now.Sub(w.ended[path]) > quiet { // else it has grown while it waited, and was read again
		w.found[path], w.latest[above] = now, now
	}
}

// Left returns how much longer a path has to wait, if that is positive.
func (w *Waits) Left(path string, now time.Time) time.Duration {
	found, ok := w.found[path]
	if !ok || w.Tree.Get(path).Live() {
		return 0
	}
	latest := w.latest[w.syncedAbove(path)]
	left := min(latest.Add(quiet).Sub(now), found.Add(longest).Sub(now))
	if left <= 0 {
		delete(w.found, path)
		w.ended[path] = now
	}
	return left
}

func (w *Waits) syncedAbove(path string) string {
	dir, _ := merkle.SplitPath(path)
	for dir != "" && w.Tree.Kind(dir) != merkle.Dir {
		dir, _ = merkle.SplitPath(dir)
	}
	return dir
}
