package leakguard

import (
	"maps"
	"time"

	"resonate/internal/folder"
	"resonate/merkle"
)

// This file delays new paths whose rule file may be yet to come. An archive or a copy has its files in any
// order, so .env can be on the disk long before the .gitignore that lists it.
//
// The new paths below one synced directory wait until no more have appeared there for a moment. New directories wait
// too, so a whole project stays together. A file that is written in a synced directory does not wait, nor does one that
// a program or a user waits for.

const (
	quiet   = 2 * time.Second
	longest = time.Minute // for a program that never stops creating files
)

// UnpackWaits has the new paths of one folder.
type UnpackWaits struct {
	Tree    *merkle.Tree
	Applies func(dir string) bool // reports whether new paths in a directory wait

	found   map[string]time.Time // by new path, while it waits
	ended   map[string]time.Time // by new path, afterwards
	latest  map[string]time.Time // by the synced directory above them
	skipped map[string]time.Time // by new path whose wait was cut short
	swept   time.Time
}

// Note notes a path that was created or changed. ctime is that of its inode, or 0 if that proves nothing.
func (w *UnpackWaits) Note(path string, attrs *merkle.Attributes, ctime int64, now time.Time) {
	dir, _ := merkle.SplitPath(path)
	above := w.syncedAbove(path, now)
	if !w.Applies(dir) && !w.Applies(above) || w.Tree.Get(path).Live() {
		return
	}
	mtime := time.Unix(0, attrs.MTime) // the files of an archive keep their dates
	written := now.Sub(mtime).Abs() < quiet || ctime != 0 && time.Unix(0, ctime).Sub(mtime).Abs() < quiet
	if attrs.Kind != merkle.Dir && written && dir == above {
		delete(w.found, path)
		return
	}
	if w.found == nil {
		w.skipped = make(map[string]time.Time)
		w.found, w.ended, w.latest = make(map[string]time.Time), make(map[string]time.Time), make(map[string]time.Time)
	}
	if now.Sub(w.swept) > longest {
		expired := func(_ string, at time.Time) bool { return now.Sub(at) > 2*longest }
		maps.DeleteFunc(w.found, expired)
		maps.DeleteFunc(w.latest, expired)
		maps.DeleteFunc(w.ended, expired)
		maps.DeleteFunc(w.skipped, expired)
		w.swept = now
	}
	if now.Sub(w.ended[path]) > quiet { // else it has grown while it waited, and was read again
		w.found[path], w.latest[above] = now, now
	}
}

// Left returns how much longer a path has to wait, if that is positive.
func (w *UnpackWaits) Left(path string, now time.Time) time.Duration {
	found, ok := w.found[path]
	if !ok || w.Tree.Get(path).Live() {
		return 0
	}
	latest := w.latest[w.syncedAbove(path, now)]
	left := min(latest.Add(quiet).Sub(now), found.Add(longest).Sub(now))
	if left <= 0 {
		delete(w.found, path)
		w.ended[path] = now
	}
	return left
}

// SkipWait ends the wait of a path and its directories, and reports whether there was one. Their other paths wait on.
func (w *UnpackWaits) SkipWait(path string, now time.Time) (waited bool) {
	for ; path != ""; path, _ = merkle.SplitPath(path) {
		if _, waits := w.found[path]; waits {
			delete(w.found, path)
			w.skipped[path], waited = now, true
		}
	}
	return waited
}

// SkippedWait reports whether the wait of a directory was just cut short, so that its other files still have to wait.
func (w *UnpackWaits) SkippedWait(dir string, now time.Time) bool {
	return now.Sub(w.skipped[dir]) < longest
}

// EndWaits ends the waits at and below a path, and reports whether there were any.
func (w *UnpackWaits) EndWaits(top string, now time.Time) (waited bool) {
	covers := folder.Below(top)
	for path := range w.found {
		if covers(path) {
			delete(w.found, path)
			w.ended[path], waited = now, true
		}
	}
	return w.SkipWait(top, now) || waited
}

// Any reports whether a path waits.
func (w *UnpackWaits) Any(now time.Time) bool {
	for path := range w.found {
		if w.Left(path, now) > 0 {
			return true
		}
	}
	return false
}

// syncedAbove returns the nearest synced directory above a path. One whose wait was just skipped still counts as new.
func (w *UnpackWaits) syncedAbove(path string, now time.Time) string {
	dir, _ := merkle.SplitPath(path)
	for dir != "" && (w.Tree.Kind(dir) != merkle.Dir || w.SkippedWait(dir, now)) {
		dir, _ = merkle.SplitPath(dir)
	}
	return dir
}
