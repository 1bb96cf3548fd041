package replica

import (
	"resonate/beneath"
	"resonate/folder"
	"resonate/ignore"
	"resonate/index"
	"resonate/merkle"
	"resonate/watcher"
)

// Not all that changes a file raises an event: writes through a memory map, into a mounted image, through a hard link
// that lies elsewhere, or by another client of a network file system do not. Of the first two there is one when the
// file is closed. For all others, and before that, who waits has the disk looked at first, by what stat tells.
//
// Stat does not tell all of a memory map: the kernel sets the times when a page is first written to, and not again
// until it has written that page to disk. So what was read while somebody had it open for writing is read once more
// when it is closed.

// lookFor has the disk looked at for a waiter: a path by itself, a directory by a scan.
func (r *Replica) lookFor(w *waiter) {
	covers := folder.Below(w.path)
	for path := range r.paths.with(openForWriting) {
		if covers(path) {
			r.readIfClosed(path)
		}
	}
	if w.path != "" {
		info, err := r.root.Lstat(w.path)
		if err == nil || folder.Absent(err) { // anything else is told when it stands in the way of a change
			r.look(w.path, true)
		}
		if w.looked = err != nil || info.Kind != beneath.Dir; w.looked {
			return
		}
	}
	r.startScan(w.path, false) // one that waits its turn serves all who ask for it meanwhile
}

// lookAtClosed compares files that somebody had open for writing with what is known of them. Most were read already, as
// other events told of them.
func (r *Replica) lookAtClosed() {
	survey := r.root.Survey()
	defer survey.Close()
	for _, path := range r.watcher.Closed() {
		info, err := survey.Lstat(path)
		switch {
		case err != nil || info.Kind != beneath.File: // of which events tell
		case r.asFound(path, info):
			r.readIfClosed(path)
		default:
			r.lookAtWritten(path)
		}
	}
}

// lookAtWritten looks at a path at which something may have been written. Where times are coarse, they do not tell.
// It is read like any other change, unless it may be what a crash of the machine left: who closes a file need not have
// written to it.
func (r *Replica) lookAtWritten(path string) {
	if r.tick >= coarse {
		defer r.vouch(func(string) watcher.Change { return watcher.Content })()
	}
	rec := r.records[path]
	doubted := r.unclean || rec != nil && rec.suspect
	r.look(path, doubted && r.tick < coarse)
}

// beingRead tells whether a file is about to be read, or is read, since it was found as it is: a scan has nothing to
// add to that. Where times are coarse, they do not tell.
func (r *Replica) beingRead(path string, info beneath.Info) bool {
	h := r.at(path).hashing
	return h != nil && h.info == info && r.tick < coarse
}

// asFound tells whether a file is as it was when it was found, though it may still be read, or wait to be let out.
func (r *Replica) asFound(path string, info beneath.Info) bool {
	c, rec := r.at(path).change, r.records[path]
	var d index.Disk
	switch {
	case r.at(path).hashing != nil:
		return r.beingRead(path, info)
	case c != nil && c.attrs != nil:
		d = c.disk
	case c == nil && rec != nil && !rec.behind:
		d = rec.disk()
	}
	return folder.SameDisk(d, info) && !touchedSince(d, info) && (r.tick < coarse || !r.sameTick(d))
}

// noteOpen notes whether somebody had a file open for writing when it was read.
func (r *Replica) noteOpen(path string, open bool) {
	r.paths.note(path, openForWriting, open)
	if dir, name := merkle.SplitPath(path); !open && name == ignore.Name { // while it was written, the earlier rules counted
		r.refreshRules(dir)
	}
}

// readIfClosed reads a file again that was read while it was open for writing, and is not any more.
func (r *Replica) readIfClosed(path string) {
	if !r.at(path).is(openForWriting) || r.at(path).hashing != nil || r.busyWriting(path) {
		return // one that is being read is seen to when that is done
	}
	r.paths.unmark(path, openForWriting)
	if info, err := r.root.Lstat(path); err == nil && info.Kind == beneath.File && !r.ignores(path, false) {
		r.hash(path, info, false)
	}
}
