package replica

import (
	"resonate/beneath"
	"resonate/folder"
	"resonate/ignore"
	"resonate/index"
	"resonate/merkle"
	"resonate/replica/internal/evidence"
	"resonate/watcher"
)

// Some writes raise no event: those through a memory map, into a mounted image, through a hard link outside the folder,
// or by another client of a network file system. The first two raise one when the file is closed. To catch the others,
// and writes before the close, a wait first compares the disk by stat.
//
// Stat misses some writes through a memory map. The kernel sets the times when a page is first written to, and not
// again until it has written that page to disk. So a file that was read while open for writing is read again when it is
// closed.

// scanForWaiter compares a waiter's file or directory with the disk.
func (r *Replica) scanForWaiter(w *waiter) {
	covers := folder.Below(w.path)
	for path := range r.paths.with(openForWriting) {
		if covers(path) {
			r.readIfClosed(path)
		}
	}
	if w.path != "" {
		for _, path := range r.reread.Below(w.path) {
			r.reread.ReadNow(path)
		}
		info, err := r.root.Lstat(w.path)
		if err == nil || folder.Absent(err) { // other errors are reported when they block a change
			r.scanPath(w.path, true)
		}
		if w.scanned = err != nil || info.Kind != beneath.Dir; w.scanned {
			return
		}
	}
	r.startScan(w.path, false) // one queued scan serves all waiters that ask meanwhile
}

// scanClosed checks the files that writers have closed. Other events have caused most of them to be read already.
func (r *Replica) scanClosed() {
	survey := r.root.Survey()
	defer survey.Close()
	for _, path := range r.watcher.Closed() {
		info, err := survey.Lstat(path)
		switch {
		case err != nil || info.Kind != beneath.File: // events report these
		case r.asFound(path, info):
			r.readIfClosed(path)
		default:
			r.scanWritten(path)
		}
	}
}

// scanWritten scans a path that may have been written to. Coarse times do not show a write. The file is read like any
// other change, unless it is damaged: a program that closes a file need not have written to it.
func (r *Replica) scanWritten(path string) {
	if r.tick.IsCoarse() {
		defer r.evidence.Use(func(string) watcher.Change { return watcher.Content })()
	}
	rec := r.catalog.Record(path)
	doubted := rec != nil && rec.Suspect
	r.scanPath(path, doubted && !r.tick.IsCoarse())
}

// beingRead reports whether a file is queued or being read, and unchanged since. With coarse times it returns false.
func (r *Replica) beingRead(path string, info beneath.Info) bool {
	h := r.at(path).hashing
	return h != nil && h.info == info && !r.tick.IsCoarse()
}

// asFound reports whether a file is unchanged since it was found. It may still be being read, or wait to be published.
func (r *Replica) asFound(path string, info beneath.Info) bool {
	c, rec := r.at(path).change, r.catalog.Record(path)
	var d index.Disk
	switch {
	case r.at(path).hashing != nil:
		return r.beingRead(path, info)
	case c != nil && c.attrs != nil:
		d = c.disk
	case c == nil && rec != nil && !rec.Behind:
		d = rec.Disk()
	}
	return folder.SameDisk(d, info) && !evidence.TouchedSince(d, info) && (!r.tick.IsCoarse() || !r.tick.ReadInTick(d))
}

// noteOpen notes whether somebody had a file open for writing when it was read.
func (r *Replica) noteOpen(path string, open bool) {
	r.paths.note(path, openForWriting, open)
	if dir, name := merkle.SplitPath(path); name == ignore.Name {
		r.refreshRules(dir)
	}
}

// readIfClosed reads a file again if it was read while open for writing, and is closed now.
func (r *Replica) readIfClosed(path string) {
	if !r.at(path).is(openForWriting) || r.at(path).hashing != nil || r.busyWriting(path) {
		return // a file that is being read is checked afterwards
	}
	r.paths.unmark(path, openForWriting)
	if info, err := r.root.Lstat(path); err == nil && info.Kind == beneath.File && !r.ignores(path, false) {
		r.hash(path, info, false)
	}
}
