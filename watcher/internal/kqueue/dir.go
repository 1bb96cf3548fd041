//go:build unix

package kqueue

import (
	"os"
	"path/filepath"

	"github.com/fsnotify/fsnotify"
	"golang.org/x/sys/unix"
)

// A dir is a watched directory. All access goes through its descriptor, so it follows the directory when that moves.
type dir struct {
	path    string
	fd      int
	id      identity
	entries map[string]*entry // by name
	changed bool              // its names have changed since the last poll
	stale   bool              // its last listing failed
}

// An entry is a name in a watched directory.
type entry struct {
	dir   *dir
	name  string
	state state // as last reported
	file  *file // nil unless it is a regular file that has a descriptor
}

func (e *entry) path() string { return filepath.Join(e.dir.path, e.name) }

type identity struct{ dev, ino uint64 }

// A state is the part of a file's metadata that shows changes.
type state struct {
	id                 identity
	mode, uid, gid     uint32
	size, mtime, ctime int64
}

func stateOf(st *unix.Stat_t) state {
	return state{
		id:   identity{uint64(st.Dev), uint64(st.Ino)},
		mode: uint32(st.Mode), uid: st.Uid, gid: st.Gid, size: st.Size, mtime: st.Mtim.Nano(), ctime: st.Ctim.Nano(),
	}
}

func (s state) is(kind uint32) bool { return s.mode&unix.S_IFMT == kind }

func (s state) sameFile(t state) bool { return s.id == t.id && s.is(t.mode&unix.S_IFMT) }

func (s state) sameContent(t state) bool { return s.size == t.size && s.mtime == t.mtime }

func (s state) sameAccess(t state) bool { return s.mode == t.mode && s.uid == t.uid && s.gid == t.gid }

func fstat(fd int) (state, error) {
	var st unix.Stat_t
	_, err := retry(func() (int, error) { return 0, unix.Fstat(fd, &st) })
	return stateOf(&st), err
}

func (d *dir) lstat(name string) (state, error) {
	var st unix.Stat_t
	_, err := retry(func() (int, error) { return 0, unix.Fstatat(d.fd, name, &st, unix.AT_SYMLINK_NOFOLLOW) })
	return stateOf(&st), err
}

const dirFlags = unix.O_RDONLY | unix.O_DIRECTORY | unix.O_CLOEXEC

// list returns the state of each name in the directory.
func (d *dir) list() (map[string]state, error) {
	fd, err := retry(func() (int, error) { return unix.Openat(d.fd, ".", dirFlags, 0) })
	if err != nil {
		return nil, err
	}
	f := os.NewFile(uintptr(fd), d.path)
	defer f.Close()
	names, err := f.Readdirnames(-1)
	if err != nil {
		return nil, err
	}
	states := make(map[string]state, len(names))
	for _, name := range names {
		switch s, err := d.lstat(name); err {
		case nil:
			states[name] = s
		case unix.ENOENT:
		default: // such as a dead mount: the entry is there, and is reported again when it can be examined
			states[name] = state{}
		}
	}
	return states, nil
}

// addDir watches a directory, and then lists it. Its files get descriptors as long as there are free ones.
func (w *Watcher) addDir(path string) error {
	fd, err := retry(func() (int, error) { return unix.Open(path, dirFlags, 0) })
	if err != nil {
		return err
	}
	self, err := fstat(fd)
	if old := w.dirs[path]; old != nil && err == nil {
		if old.id == self.id {
			return unix.Close(fd)
		}
		w.dropDir(old)
	}
	if err == nil && !w.makeRoomForDir() {
		err = unix.EMFILE
	}
	if err == nil {
		err = w.queue.watch(fd)
	}
	if err != nil {
		unix.Close(fd)
		return err
	}
	d := &dir{path: path, fd: fd, id: self.id, entries: make(map[string]*entry)}
	w.dirs[path], w.dirFDs[fd] = d, d
	w.o.Budget.dirs.Add(1)
	states, err := d.list()
	if err != nil {
		w.dropDir(d)
		return err
	}
	for name, s := range states {
		if e := w.addEntry(d, name, s); w.hasRoom() {
			w.hold(e)
		} else if s.is(unix.S_IFREG) {
			w.unranked = true
		}
	}
	return nil
}

func (w *Watcher) dropDir(d *dir) {
	for _, e := range d.entries {
		w.dropEntry(e)
	}
	w.closeUnlinked()
	delete(w.dirs, d.path)
	delete(w.dirFDs, d.fd)
	w.o.Budget.dirs.Add(-1)
	w.queue.release(d.fd)
}

func (w *Watcher) addEntry(d *dir, name string, s state) *entry {
	e := &entry{dir: d, name: name, state: s}
	d.entries[name] = e
	if s.is(unix.S_IFREG) {
		w.polled++
	}
	return e
}

func (w *Watcher) dropEntry(e *entry) {
	w.detach(e)
	delete(e.dir.entries, e.name)
	if e.state.is(unix.S_IFREG) {
		w.polled--
	}
}

func (w *Watcher) dirChanged(d *dir, flags uint32) {
	switch {
	case flags&noteDelete != 0:
		w.found[d.path] |= fsnotify.Remove
	case flags&noteRename != 0:
		w.found[d.path] |= fsnotify.Rename
	case flags&noteAttrib != 0:
		w.found[d.path] |= fsnotify.Chmod
	}
	if flags&noteWrite != 0 || d.stale {
		d.changed = true
		w.relist(d)
	}
}

// relist reports how a directory differs from its last listing.
func (w *Watcher) relist(d *dir) {
	states, err := d.list()
	if d.stale = err != nil; d.stale {
		return
	}
	for name, e := range d.entries {
		if s, ok := states[name]; !ok || !s.sameFile(e.state) {
			w.dropEntry(e)
			w.found[e.path()] |= fsnotify.Remove
		}
	}
	for name, s := range states {
		switch e := d.entries[name]; {
		case e == nil:
			w.appeared(w.addEntry(d, name, s))
		case e.file != nil || s == e.state:
		case !s.is(unix.S_IFDIR):
			w.compare(e, s)
		case w.dirs[e.path()] == nil: // it may have been away when the reader wanted to watch it
			e.state = s
			w.found[e.path()] |= fsnotify.Create
		}
	}
}

// appeared reports a new entry. It counts as written, unless it is a file that was being watched under another name.
func (w *Watcher) appeared(e *entry) {
	op := fsnotify.Create
	if e.state.is(unix.S_IFREG) {
		if f := w.files[e.state.id]; f == nil || f.written || !f.state.sameContent(e.state) {
			op |= fsnotify.Write
		}
		w.hold(e)
	}
	w.found[e.path()] |= op
}

// poll examines the entries that have no descriptor, and reports the directories that have changed.
func (w *Watcher) poll() {
	w.keepFiles(w.o.Budget.forFiles()) // other Watchers may have come, or have more directories
	if w.unranked {
		w.unranked = false
		w.holdNewest()
	}
	for _, d := range w.dirs {
		if d.stale {
			w.relist(d)
		}
		if d.changed && d.path != w.o.Barrier {
			w.found[d.path] |= fsnotify.Write
		}
		d.changed = false
		for _, e := range d.entries {
			if e.file != nil || e.state.is(unix.S_IFDIR) && w.dirs[e.path()] != nil {
				continue
			}
			if s, err := d.lstat(e.name); err == nil && s.sameFile(e.state) { // otherwise the directory gets a note
				if w.compare(e, s); e.file == nil && w.hasRoom() {
					w.hold(e)
				}
			} else if err == nil && e.state == (state{}) {
				d.stale = true
			}
		}
	}
}

// compare reports an entry that has no descriptor, if its state has changed.
func (w *Watcher) compare(e *entry, now state) {
	before := e.state
	switch {
	case now.is(unix.S_IFDIR):
		if !now.sameAccess(before) {
			e.state = now
			w.found[e.path()] |= fsnotify.Chmod
		}
	case now != before: // a new ctime alone may hide a write
		e.state = now
		w.hold(e)
		w.found[e.path()] |= fsnotify.Write
	}
}
