//go:build unix

package kqueue

import (
	"container/list"
	"slices"

	"github.com/fsnotify/fsnotify"
	"golang.org/x/sys/unix"
)

// A file is a regular file that has a descriptor. Its hard links share it.
type file struct {
	fd      int
	state   state // when it was opened, or at its last note
	names   []*entry
	recent  *list.Element
	written bool // it was written while it had no name
}

// hold gives an entry a descriptor, if it is a regular file that can be opened. Otherwise it stays polled.
func (w *Watcher) hold(e *entry) {
	if !e.state.is(unix.S_IFREG) {
		return
	}
	f := w.files[e.state.id]
	if f == nil {
		if f = w.openFile(e); f == nil {
			return
		}
	}
	e.file, f.names, f.written = f, append(f.names, e), false
	w.polled--
}

// openFile returns nil if the file cannot be watched, or has changed since e.state. A poll reports that change.
func (w *Watcher) openFile(e *entry) *file {
	if !w.makeRoom() {
		return nil
	}
	const flags = openForEvents | unix.O_NOFOLLOW | unix.O_NONBLOCK | unix.O_CLOEXEC
	fd, err := retry(func() (int, error) { return unix.Openat(e.dir.fd, e.name, flags, 0) })
	if err != nil {
		return nil
	}
	if w.queue.watch(fd) != nil {
		unix.Close(fd)
		return nil
	}
	s, err := fstat(fd)
	if err != nil || !s.sameFile(e.state) {
		w.queue.release(fd)
		return nil
	}
	if s != e.state { // it changed before it was watched
		e.state = s
		w.found[e.path()] |= fsnotify.Write
	}
	f := &file{fd: fd, state: s}
	w.files[s.id], w.fds[fd], f.recent = f, f, w.recent.PushFront(f)
	w.o.Budget.files.Add(1)
	return f
}

// closeFile releases a file's descriptor, so that its names are polled. The kernel drops an unread note with it, but
// the poll finds that change, because the entries keep the state that was last reported.
func (w *Watcher) closeFile(f *file) {
	for _, e := range f.names {
		e.file = nil
		w.polled++
	}
	delete(w.files, f.state.id)
	delete(w.fds, f.fd)
	w.recent.Remove(f.recent)
	w.o.Budget.files.Add(-1)
	w.queue.release(f.fd)
}

// detach separates an entry from its file's descriptor.
func (w *Watcher) detach(e *entry) {
	if f := e.file; f != nil {
		e.file, f.names = nil, slices.DeleteFunc(f.names, func(name *entry) bool { return name == e })
		w.polled++
		w.unlinked = append(w.unlinked, f)
	}
}

// closeUnlinked closes the files that have no name left.
func (w *Watcher) closeUnlinked() {
	for _, f := range w.unlinked {
		if len(f.names) == 0 && w.fds[f.fd] == f {
			w.closeFile(f)
		}
	}
	w.unlinked = nil
}

func (w *Watcher) fileChanged(f *file, flags uint32) {
	var op fsnotify.Op
	now, err := fstat(f.fd)
	if err != nil {
		now = f.state
	}
	// A write through a memory map raises no note, but changes the mtime.
	if flags&noteWrite != 0 || err != nil || !now.sameContent(f.state) {
		op |= fsnotify.Write
	}
	if flags&noteAttrib != 0 {
		op |= fsnotify.Chmod
	}
	if flags&(noteRename|noteDelete) != 0 { // a name that it still has may have been absent for a moment
		op |= fsnotify.Create
	}
	f.state, f.written = now, len(f.names) == 0 && (f.written || op.Has(fsnotify.Write))
	w.recent.MoveToFront(f.recent)
	for _, e := range f.names {
		e.state = now
		w.found[e.path()] |= op
	}
}
