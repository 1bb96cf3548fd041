package watcher

import (
	"io/fs"
	"path"
	"strings"
	"time"

	"github.com/fsnotify/fsnotify"

	"resonate/watcher/internal/dirchanges"
)

// drain handles an event and what is queued behind it, so that a burst makes one batch.
func (w *Watcher) drain(ev fsnotify.Event, ok bool) error {
	var seen eventStat
	for n := 1; ok; n++ {
		var next fsnotify.Event
		more := n < drainMax
		if more {
			next, more, ok = w.nextEvent()
		}
		if more && ok && canCoalesce(ev, next) {
			ev.Op, seen = ev.Op|next.Op, eventStat{}
			continue
		}
		reused := seen.taken
		if err := w.handle(ev, &seen); err != nil {
			return err
		}
		if reused || next.Name != ev.Name {
			seen = eventStat{}
		}
		if !more && w.leftTree.path != "" { // dropping its watches has given the event of its new name time to arrive
			next, more, ok = w.nextEvent()
		}
		if !more {
			return nil
		}
		ev = next
	}
	return errStopped
}

// An eventStat is the state of an event's path. It also serves the next event, if that is for the same path and was
// queued already. A swap of two files raises such a pair.
type eventStat struct {
	taken bool
	info  fs.FileInfo
	err   error
}

// nextEvent takes an event if one is queued. ok is false if the feed has ended.
func (w *Watcher) nextEvent() (ev fsnotify.Event, queued, ok bool) {
	select {
	case ev, ok = <-w.feed.events:
		return ev, true, ok
	default:
		return ev, false, true
	}
}

// canCoalesce reports whether one stat of the path can serve both ev and next. Creating a file, writing it and setting
// its mtime raises three events. Without a write, different events are kept apart, to distinguish a file that was
// renamed here from one whose mode was then changed.
func canCoalesce(ev, next fsnotify.Event) bool {
	const away = fsnotify.Remove | fsnotify.Rename
	both := ev.Op | next.Op
	return next.Name == ev.Name && both&(away|dirchanges.Rescan) == 0 && (both.Has(fsnotify.Write) || ev.Op == next.Op)
}

func (w *Watcher) handle(ev fsnotify.Event, seen *eventStat) error {
	away := ev.Has(fsnotify.Remove) || ev.Has(fsnotify.Rename)
	if ev.Has(dirchanges.Rescan) {
		w.aliasChanged(ev.Name)
		return nil
	}
	if ev.Name == w.o.Root {
		if away {
			return w.checkRoot()
		}
		if ev.Has(fsnotify.Write) { // as for any other directory: see changed
			w.pending.add(".", Names)
		}
		return nil
	}
	rel, ok := strings.CutPrefix(ev.Name, w.prefix)
	switch {
	case !ok:
	case w.o.Sentinel != "" && path.Dir(rel) == w.o.Sentinel:
		w.reached(path.Base(rel))
	case w.o.Sentinel != "" && rel == w.o.Sentinel && away:
		w.sentinelLost()
	case !w.dirs.has(path.Dir(rel)):
		// The directory was moved or removed, and this is its old name. Changes in it are found when it is listed at
		// its new path.
	case w.o.Skip(rel):
	default:
		if w.dirs.has(rel) && oldName(ev) != "" { // an earlier event has found it here, and its watch may have ended with its old name
			w.drop(rel)
		}
		w.changed(rel, ev.Op, away, seen)
		w.pending.noteName(rel, ev.Has(fsnotify.Create), away)
		w.noteRename(ev, rel)
	}
	return nil
}

// aliasChanged rescans a directory in which a path was changed under its short name, on Windows.
func (w *Watcher) aliasChanged(dir string) {
	rel, below := strings.CutPrefix(dir, w.prefix)
	if !below {
		rel = "."
	}
	if w.dirs.has(rel) {
		w.walkAgain(rel)
	}
}

// changed handles an event by examining the path's current state.
//
// After Remove and Rename, the watches at and below the path are always dropped. fsnotify keeps using the old name of a
// moved directory, and drops the watch of that directory, but not those below it. A directory found at the path is then
// treated as new.
func (w *Watcher) changed(rel string, op fsnotify.Op, away bool, seen *eventStat) {
	if away || op.Has(fsnotify.Create) { // only writes in place are paced
		w.paces.forget(rel)
	}
	left := w.leftTree
	if w.leftTree = (leftTree{}); away {
		w.endPauses(rel)
		if op.Has(fsnotify.Rename) {
			w.noteMove(rel)
		}
		w.drop(rel)
	}
	if !seen.taken {
		seen.info, seen.err = w.lstat(rel)
		seen.taken = true
	}
	fi, err := seen.info, seen.err
	c := Content
	switch {
	case (op.Has(fsnotify.Create) || op.Has(fsnotify.Write)) && (err != nil || links(fi) > 1):
		c = Shared
	case op&^(fsnotify.Create|fsnotify.Remove|fsnotify.Rename|fsnotify.Chmod) == 0:
		c = Names
	}
	switch {
	case err != nil:
		w.reportAs(rel, c)
	case fi.IsDir() && w.o.Ignore(rel):
		w.drop(rel)
		w.report(rel)
	case op == fsnotify.Chmod && fi.IsDir() && w.dirs.is(rel, identify(fi)):
		w.pending.add(rel, Attributes) // changes inside it raise their own events
	case op == fsnotify.Write && fi.IsDir() && w.dirs.is(rel, identify(fi)):
		w.pending.add(rel, Names) // from kqueue: a name that the reader has seen there may be gone without an event
	case fi.IsDir() && w.o.Moved != nil && w.o.Moved(rel, identify(fi).ino):
		w.walkAgain(rel)
		w.report(rel)
	case fi.IsDir() && w.isMovedTree(left, identify(fi)):
		w.reportMovedTree(left, rel)
	case fi.IsDir():
		w.pushMoved(rel, identify(fi))
	case !op.Has(fsnotify.Write) && !op.Has(fsnotify.Chmod) && w.o.Own(rel, identify(fi).ino, fi):
		// Any further change raises another event.
	case op&^(fsnotify.Write|fsnotify.Chmod) == 0 && w.settling.has(rel):
		w.settling.files[rel].change = max(w.settling.files[rel].change, c) // the next check sees the rest
	case op == fsnotify.Chmod:
		w.pending.add(rel, w.touched(rel))
	default:
		if c == Shared && op.Has(fsnotify.Create) {
			w.pending.add(rel, c) // at once: a write through this name also changes the other names
		}
		w.file(rel, fi, c)
	}
}

// file reports a non-directory, or lets it settle if it is a file that pauses or is still being written. A file that
// has been unchanged long enough counts as closed. c is the known change.
func (w *Watcher) file(rel string, fi fs.FileInfo, c Change) {
	now := time.Now()
	f, state := w.newSettler(rel, fi, c, now), written
	switch {
	case !fi.Mode().IsRegular():
		w.reportAs(rel, c)
		return
	case f.pace.pauseEnd(f.unit, now).After(now):
		state = pausing
	case now.Sub(fi.ModTime()) >= w.t.growing+w.t.cost(allocatedSize(fi)), !w.o.Busy(rel):
		w.noteReport(rel, &f, now)
		w.reportAs(rel, c)
		return
	}
	if !w.settling.has(rel) {
		w.settle(rel, f, state)
	}
}

// report adds the path to the next batch, and stops its settling.
func (w *Watcher) report(rel string) { w.reportAs(rel, Content) }

func (w *Watcher) reportAs(rel string, c Change) {
	if f := w.settling.files[rel]; f != nil {
		c = max(c, f.change, Content)
		if w.settling.remove(rel); f.closed {
			w.closed[rel] = true
		}
		w.epochs.end(f.epoch)
	}
	w.pending.add(rel, c)
}
