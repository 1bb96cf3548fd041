package watcher

import (
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"time"
)

// A job is a directory to watch and to list.
type job struct {
	path   string
	report bool // report it and its contents; otherwise a rescan or the reader's first scan follows
	moved  bool // it was watched at another path a moment ago
	epoch  uint64
}

// A rescan is reported when the walk is done. It finds what changed in a directory before that was watched.
type rescan struct {
	path  string
	epoch uint64
}

// listMax is how many directory entries are read at a time.
const listMax = 1024

// A batch is held back until it includes all contents of new directories, up to a number of paths or walkMax. The wait
// is shorter during a flush, whose caller may be waiting to see whether more was deleted, unless something was renamed.
//
// A save waits for all paths that were found before it. So batches are small, and the walk keeps only one batch ahead
// of the reader. But if many files may have been moved into the new directories, the reader should find them there
// soon, or it takes them for deleted.
const (
	walkMaxPaths   = 1024
	walkMovedPaths = 4096 // instead of walkMaxPaths, after more than fewMoves
	fewMoves       = 16   // saves rename files, too
	walkMax        = time.Second
	walkFlushed    = 50 * time.Millisecond
)

// walkReports reports whether the next step of the walk is in a new directory.
func (w *Watcher) walkReports() bool { return len(w.todo) > 0 && w.todo[len(w.todo)-1].report }

// walkIsAhead reports whether the walk of new directories waits until the reader has taken a batch.
func (w *Watcher) walkIsAhead() bool {
	return w.walkReports() && w.out != nil && w.pending.n >= walkMaxPaths && w.moves <= fewMoves
}

// walkingNewDirs reports whether new directories are being walked, so that some of what is in them is still to be
// reported.
func (w *Watcher) walkingNewDirs() bool {
	most := walkMaxPaths
	if w.moves > fewMoves {
		most = walkMovedPaths
	}
	if !w.walkReports() || w.pending.n >= most {
		return false
	}
	since := time.Since(w.walking)
	return since < walkFlushed || since < walkMax && (w.moves > 0 || !w.flushing())
}

func (w *Watcher) push(rel string, report bool) {
	if report && len(w.todo) == 0 {
		w.walking = time.Now()
	}
	w.todo = append(w.todo, job{path: rel, report: report, epoch: w.epochs.start()})
}

// pushMoved is push for a new directory that may have been moved here. The reader already knows the contents of such a
// directory, so it is reported at once.
func (w *Watcher) pushMoved(rel string, id identity) {
	w.push(rel, true)
	w.todo[len(w.todo)-1].moved = w.renamed[id]
}

// noteMove notes that rel was renamed. A directory counts as many files.
func (w *Watcher) noteMove(rel string) {
	w.moves++
	if d := w.dirs.byPath[rel]; d != nil {
		w.renamed[d.id] = true
		w.moves += fewMoves
		if w.o.MovedTrees && w.dirs.count(rel) >= largeTree {
			w.leftTree = leftTree{rel, d.id}
		}
	}
}

func (w *Watcher) rescanAfterWalk(rel string) {
	w.after = append(w.after, rescan{rel, w.epochs.start()})
}

// step does one piece of the walk.
func (w *Watcher) step() {
	if n := len(w.todo); n > 0 {
		j := w.todo[n-1]
		w.todo = w.todo[:n-1]
		w.cover(j)
		w.postponeIfMoved(j.path, n-1)
		if j.report {
			// Report it only once it is watched, or the reader could see a state that then changes unnoticed.
			w.report(j.path)
		}
		if j.moved && n == 1 { // else the others may have been moved too
			w.walking = time.Time{}
		}
		w.epochs.end(j.epoch)
		return
	}
	if n := len(w.tally); n > 0 {
		t := w.tally[n-1]
		w.tally = w.tally[:n-1]
		w.count(t)
	}
}

// postponeIfMoved lets the subdirectories of a moved directory, which are the jobs from first on, wait for all other
// jobs. Those may find more that was moved, which the reader would soon take for deleted.
func (w *Watcher) postponeIfMoved(rel string, first int) {
	d := w.dirs.byPath[rel]
	if d == nil || !w.renamed[d.id] {
		return
	}
	delete(w.renamed, d.id)
	w.todo = slices.Insert(w.todo[:first], 0, slices.Clone(w.todo[first:])...)
}

// walked is called when there is no directory left to watch.
func (w *Watcher) walked() {
	for _, r := range w.after {
		w.pending.addRescan(r.path, Content)
		w.epochs.end(r.epoch)
	}
	w.after = nil
	w.todo = nil // Free the stack of a large walk.
	if w.polling {
		w.polling, w.polled = false, w.pendingBatch()
	}
	select {
	case <-w.ready:
	default:
		close(w.ready)
	}
}

// cover watches a directory, then lists it.
//
// The directory may be replaced between two system calls. That needs no retry: the parent is watched, so an event is on
// its way that brings the path here again.
func (w *Watcher) cover(j job) {
	fi, err := w.lstat(j.path)
	if err != nil || !fi.IsDir() {
		w.forget(j.path)
		return
	}
	id := identify(fi)
	if w.dirs.is(j.path, id) {
		return
	}
	w.unwatchAll(j.path)
	if other, ok := w.dirs.byID[id]; ok && !w.movedFrom(other, id) {
		w.uncover(j, errTwice{other})
		return
	}
	if j.path != "." && !w.dirs.has(path.Dir(j.path)) {
		return
	}
	if err := w.add(w.abs(j.path)); err != nil {
		w.uncover(j, err)
		return
	}
	w.dirs.put(j.path, id)
	w.watched.Store(int64(w.dirs.len()))
	w.forget(j.path)
	if err := w.list(j, id); err != nil {
		w.drop(j.path)
		w.uncover(j, err)
	}
}

// movedFrom drops the watches at the old path of a moved directory, since fsnotify would keep using the old name. It
// returns false if the directory is still there too (a bind mount): inotify has one watch for both.
func (w *Watcher) movedFrom(rel string, id identity) bool {
	if fi, err := w.lstat(rel); err == nil && identify(fi) == id {
		return false
	}
	w.drop(rel)
	w.renamed[id] = true
	w.report(rel) // its event may come only after this batch, and the reader would take the directory for a new one
	return true
}

// list processes the contents of a directory that has just been watched.
func (w *Watcher) list(j job, id identity) error {
	if !j.report && w.isKnownLeaf(j.path, id) {
		return nil
	}
	f, fi, err := openDir(w.abs(j.path), j.path == ".")
	if err != nil {
		return err
	}
	defer f.Close()
	if identify(fi) != id {
		w.drop(j.path)
		return nil
	}
	if !j.report && isLeaf(f, fi) { // only subdirectories matter here
		w.lastLeaf = id
		return nil
	}
	for err == nil {
		if j.report {
			err = w.reportSome(j, f)
		} else {
			err = w.findSomeDirs(j, f)
		}
	}
	if err == io.EOF {
		return nil
	}
	return err
}

// isKnownLeaf is isLeaf with one system call, on a file system where that has been true before.
func (w *Watcher) isKnownLeaf(rel string, id identity) bool {
	if w.lastLeaf == (identity{}) || w.lastLeaf.dev != id.dev {
		return false
	}
	fi, err := w.lstat(rel)
	return err == nil && identify(fi) == id && hasTwoLinks(fi)
}

// reportSome reports the next names in an open directory.
func (w *Watcher) reportSome(j job, f *os.File) error {
	infos, err := f.Readdir(listMax) // stats each name relative to the open directory, not by its full path
	for _, fi := range infos {
		switch rel := path.Join(j.path, fi.Name()); {
		case fi.IsDir():
			w.foundDir(j, rel)
		case !w.o.Skip(rel):
			w.foundFile(rel, fi)
		}
	}
	return err
}

// foundFile reports a file of a new directory, unless the reader already knows its state.
func (w *Watcher) foundFile(rel string, fi fs.FileInfo) {
	switch content, attributes := w.o.Untouched(rel, identify(fi).ino, fi); {
	case !content:
		w.file(rel, fi, Content)
	case !attributes:
		w.pending.add(rel, Attributes)
	}
}

// findSomeDirs is reportSome for subdirectories only.
func (w *Watcher) findSomeDirs(j job, f *os.File) error {
	entries, err := f.ReadDir(listMax)
	for _, e := range entries {
		if e.IsDir() {
			w.foundDir(j, path.Join(j.path, e.Name()))
		}
	}
	return err
}

func (w *Watcher) foundDir(j job, rel string) {
	switch {
	case w.o.Skip(rel):
	case !w.o.Ignore(rel):
		w.todo = append(w.todo, job{path: rel, report: j.report, epoch: w.epochs.join(j.epoch)})
	case j.report:
		w.report(rel)
	}
}

// drop ends the watches at and below a path, and forgets what was uncovered there.
func (w *Watcher) drop(rel string) {
	w.unwatchAll(rel)
	w.forget(rel)
}

func (w *Watcher) unwatchAll(rel string) {
	w.dirs.drop(rel, w.unwatch)
	w.watched.Store(int64(w.dirs.len()))
}

func (w *Watcher) unwatch(rel string) {
	// An error means that the watch has already gone with its directory.
	_ = w.feed.remove(w.abs(rel))
}

// Recheck re-evaluates Ignore below dir ("." is the root), and then requests a rescan of dir. Directories that were
// ignored may be watched afterwards, and vice versa. It may be called from any goroutine.
func (w *Watcher) Recheck(dir string) {
	w.mu.Lock()
	w.recheck[dir] = struct{}{}
	w.mu.Unlock()
	signal(w.asked)
}

// rechecks walks the directories passed to Recheck again. Replacing all watches below is cheaper than finding out which
// have changed.
func (w *Watcher) rechecks() {
	w.mu.Lock()
	dirs := w.recheck
	w.recheck = make(map[string]struct{})
	w.mu.Unlock()
	for dir := range dirs {
		w.walkAgain(dir)
	}
}

// walkAgain replaces the watches at and below a directory, and then requests a rescan of it.
func (w *Watcher) walkAgain(dir string) {
	w.drop(dir)
	w.push(dir, false)
	w.rescanAfterWalk(dir)
}

// overflowed restarts after events were lost. If a move was among them, fsnotify's names are wrong. Replacing all
// watches is cheaper than finding out which.
func (w *Watcher) overflowed() error {
	w.overflows.Add(1)
	w.o.Log.Warn("file system events were lost, rescanning the whole folder", "path", w.o.Root)
	if err := w.checkRoot(); err != nil {
		return err
	}
	w.feed.close()
	select {
	case <-w.overflow: // of the old instance
	default:
	}
	feed, err := w.openFeed()
	if err != nil {
		return err
	}
	w.feed = feed
	if w.o.Sentinel != "" {
		w.sentinelLost()
	}
	for _, j := range w.todo {
		w.epochs.end(j.epoch)
	}
	w.todo = w.todo[:0]
	w.dirs = newDirs()
	w.forget(".")
	w.push(".", false)
	w.rescanAfterWalk(".")
	w.reachedAll()
	return nil
}
