package watcher

import (
	"io"
	"io/fs"
	"os"
	"path"
	"syscall"
	"time"
)

// A job is a directory to watch and to list.
type job struct {
	path   string
	report bool // it and what is in it; otherwise a rescan, or the reader's first scan, follows
	moved  bool // it was watched at another path a moment ago
	epoch  uint64
}

// A rescan is due when the walk is done: what changed in a directory before it was watched is found then.
type rescan struct {
	path  string
	epoch uint64
}

// listMax entries of a directory are read at a time.
const listMax = 1024

// A batch waits for all that is in new directories to be in it: so many paths at most, and so long on a slow disk or a busy machine; not as long where
// somebody waits for a flush, perhaps to see whether more was deleted.
const (
	walkMost    = 4096
	walkMax     = time.Second
	walkFlushed = 50 * time.Millisecond
)

// midway tells whether new directories are being walked, so that some of what is in them is still to be reported.
func (w *Watcher) midway() bool {
	if len(w.todo) == 0 || !w.todo[len(w.todo)-1].report || w.pending.n >= walkMost {
		return false
	}
	since := time.Since(w.walking)
	return since < walkFlushed || since < walkMax && !w.flushing()
}

func (w *Watcher) push(rel string, report bool) {
	if report && len(w.todo) == 0 {
		w.walking = time.Now()
	}
	w.todo = append(w.todo, job{path: rel, report: report, epoch: w.epochs.start()})
}

// pushMoved is push for a new directory that may be one that was moved. The reader knows what is in that, and is told at once.
func (w *Watcher) pushMoved(rel string, id identity) {
	w.push(rel, true)
	w.todo[len(w.todo)-1].moved = id == w.away
	w.away = identity{}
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
		if j.report {
			// Not before it is watched: a reader who looks at once must not see what may change unnoticed.
			w.report(j.path)
		}
		if j.moved {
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

// walked is called when there is no directory left to watch.
func (w *Watcher) walked() {
	for _, r := range w.after {
		w.pending.addRescan(r.path, Content)
		w.epochs.end(r.epoch)
	}
	w.after = nil
	w.todo = nil // The stack of a large walk is not kept.
	if w.polling {
		w.polling, w.polled = false, w.carrier()
	}
	select {
	case <-w.ready:
	default:
		close(w.ready)
	}
}

// cover watches a directory, then lists it.
//
// What stands at the path can be another directory from one call to the next. That needs no second try: the parent is
// watched, so an event is on its way that brings the path here again.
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
	if other, ok := w.dirs.at(id); ok && !w.movedFrom(other, id) {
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

// movedFrom drops the watches of a directory that is found elsewhere: fsnotify would go on to report them by the old name.
// It returns false if the directory is still there, too (a bind mount): inotify has one watch for both.
func (w *Watcher) movedFrom(rel string, id identity) bool {
	if fi, err := w.lstat(rel); err == nil && identify(fi) == id {
		return false
	}
	w.drop(rel)
	return true
}

// list passes on what is in a directory that was just watched.
func (w *Watcher) list(j job, id identity) error {
	flags := os.O_RDONLY | syscall.O_DIRECTORY
	if j.path != "." {
		flags |= syscall.O_NOFOLLOW
	}
	f, err := os.OpenFile(w.abs(j.path), flags, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	fi, err := f.Stat()
	if err != nil {
		return err
	}
	if identify(fi) != id {
		w.drop(j.path)
		return nil
	}
	if !j.report && isLeaf(f, fi) { // only its directories are of interest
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

// reportSome passes on the next names in an open directory.
func (w *Watcher) reportSome(j job, f *os.File) error {
	infos, err := f.Readdir(listMax) // which asks about each name in the open directory, and not by its whole path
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

// foundFile reports a file of a new directory, as far as the reader does not know it.
func (w *Watcher) foundFile(rel string, fi fs.FileInfo) {
	switch content, attributes := w.o.Untouched(rel, identify(fi).ino, fi); {
	case !content:
		w.file(rel, fi, Content)
	case !attributes:
		w.pending.add(rel, Attributes)
	}
}

// findSomeDirs is reportSome for directories alone.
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
	// An error says that the watch is gone already, with its directory.
	_ = w.feed.fsw.Remove(w.abs(rel))
}

// Recheck has Ignore asked again about what lies below a directory ("." is the root), and the directory compared anew when that
// is done: what was ignored may be watched now, and the other way round. It may be called from any goroutine.
func (w *Watcher) Recheck(dir string) {
	w.mu.Lock()
	w.recheck[dir] = struct{}{}
	w.mu.Unlock()
	select {
	case w.asked <- struct{}{}:
	default:
	}
}

// rechecks walks again what Recheck was called for. New watches for all below cost less than to find out which changed.
func (w *Watcher) rechecks() {
	w.mu.Lock()
	dirs := w.recheck
	w.recheck = make(map[string]struct{})
	w.mu.Unlock()
	for dir := range dirs {
		w.drop(dir)
		w.push(dir, false)
		w.rescanAfterWalk(dir)
	}
}

// overflowed starts afresh after events were lost. A move may be among them, and then fsnotify's names are wrong. New
// watches for all cost less than to find out which.
func (w *Watcher) overflowed() error {
	w.overflows.Add(1)
	w.o.Log.Warn("file system events were lost, comparing the whole folder", "path", w.o.Root)
	if err := w.checkRoot(); err != nil {
		return err
	}
	w.feed.close()
	select {
	case <-w.overflow: // of the old instance
	default:
	}
	feed, err := openFeed(w.overflow, w.o.Log)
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
