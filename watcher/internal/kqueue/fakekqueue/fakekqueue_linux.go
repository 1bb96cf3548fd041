// Package fakekqueue imitates kqueue(2) on Linux with inotify, for tests. It has the filter EVFILT_VNODE with EV_CLEAR,
// and EVFILT_READ for one descriptor. Its names are those of golang.org/x/sys/unix on FreeBSD.
//
// As in a real kqueue, notes carry no names, the notes of one descriptor merge, and a directory gets no note when a
// file in it is written. Unlike there, a watch must be deleted before its descriptor is closed.
package fakekqueue

import (
	"encoding/binary"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// The constants of sys/event.h.
const (
	EVFILT_READ  = -1
	EVFILT_VNODE = -4

	EV_ADD    = 0x1
	EV_DELETE = 0x2
	EV_CLEAR  = 0x20

	NOTE_DELETE = 0x1
	NOTE_WRITE  = 0x2
	NOTE_ATTRIB = 0x8
	NOTE_RENAME = 0x20
)

// Kevent_t is a change or an event.
type Kevent_t struct {
	Ident  uint64
	Filter int16
	Flags  uint16
	Fflags uint32
}

// SetKevent fills in a change.
func SetKevent(k *Kevent_t, fd, filter, flags int) {
	k.Ident, k.Filter, k.Flags = uint64(fd), int16(filter), uint16(flags)
}

// queues holds a *queue for each descriptor that Kqueue has returned.
var queues sync.Map

type queue struct {
	inotify int

	mu       sync.Mutex
	readable int              // the descriptor of EVFILT_READ, or -1
	watches  map[int]*watch   // by descriptor
	inodes   map[int][]*watch // by inotify's watch descriptor
	active   []*watch         // those with notes, in the order of their first
	buf      [64 << 10]byte
}

type watch struct {
	fd, wd        int
	wanted, notes uint32
	dir           bool
	links         uint64
}

// Kqueue creates a queue.
func Kqueue() (int, error) {
	fd, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	if err == nil {
		queues.Store(fd, &queue{inotify: fd, readable: -1, watches: map[int]*watch{}, inodes: map[int][]*watch{}})
	}
	return fd, err
}

// Close closes a queue, or any other descriptor.
func Close(fd int) error {
	queues.Delete(fd)
	return unix.Close(fd)
}

// Kevent applies changes, and then waits for events, if there is room for some. A nil timeout waits for ever.
func Kevent(kq int, changes, events []Kevent_t, timeout *unix.Timespec) (int, error) {
	found, ok := queues.Load(kq)
	if !ok {
		return -1, unix.EBADF
	}
	q := found.(*queue)
	for _, c := range changes {
		if err := q.apply(c); err != nil {
			return -1, err
		}
	}
	if len(events) == 0 {
		return 0, nil
	}
	for start := time.Now(); ; {
		n, readable := q.take(events)
		if n > 0 {
			return n, nil
		}
		var left *unix.Timespec
		if timeout != nil {
			left = new(unix.NsecToTimespec(max(timeout.Nano()-int64(time.Since(start)), 0)))
		}
		fds := []unix.PollFd{{Fd: int32(kq), Events: unix.POLLIN}, {Fd: int32(readable), Events: unix.POLLIN}}
		if n, err := unix.Ppoll(fds, left, nil); err != nil || n == 0 {
			return n, err
		}
		if fds[1].Revents != 0 {
			events[0] = Kevent_t{Ident: uint64(readable), Filter: EVFILT_READ}
			return 1, nil
		}
	}
}

const nameEvents = unix.IN_CREATE | unix.IN_DELETE | unix.IN_MOVE

func (q *queue) apply(c Kevent_t) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	fd := int(c.Ident)
	switch w := q.watches[fd]; {
	case c.Filter == EVFILT_READ:
		q.readable = fd
	case c.Flags&EV_DELETE != 0 && w == nil:
		return unix.ENOENT
	case c.Flags&EV_DELETE != 0:
		q.remove(w)
	case w != nil:
		w.wanted = c.Fflags
	default:
		return q.add(fd, c.Fflags)
	}
	return nil
}

func (q *queue) add(fd int, wanted uint32) error {
	path := "/proc/self/fd/" + strconv.Itoa(fd)
	wd, err := unix.InotifyAddWatch(q.inotify, path, nameEvents|unix.IN_MODIFY|unix.IN_ATTRIB|unix.IN_MOVE_SELF)
	if err != nil {
		return err
	}
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return err
	}
	w := &watch{fd: fd, wd: wd, wanted: wanted, dir: st.Mode&unix.S_IFMT == unix.S_IFDIR, links: uint64(st.Nlink)}
	q.watches[fd], q.inodes[wd] = w, append(q.inodes[wd], w)
	if w.dir { // only its parent reports the removal of a directory that is open
		_, _ = unix.InotifyAddWatch(q.inotify, path+"/..", nameEvents|unix.IN_MASK_ADD)
	}
	return nil
}

func (q *queue) remove(w *watch) {
	w.notes = 0
	delete(q.watches, w.fd)
	var others []*watch
	for _, other := range q.inodes[w.wd] {
		if other != w {
			others = append(others, other)
		}
	}
	if q.inodes[w.wd] = others; others == nil {
		delete(q.inodes, w.wd)
		_, _ = unix.InotifyRmWatch(q.inotify, uint32(w.wd))
	}
}

// take fills in the events that are ready. It also returns the descriptor of EVFILT_READ.
func (q *queue) take(events []Kevent_t) (n, readable int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.drain()
	for ; n < len(events) && len(q.active) > 0; q.active = q.active[1:] {
		if w := q.active[0]; w.notes != 0 {
			events[n] = Kevent_t{Ident: uint64(w.fd), Filter: EVFILT_VNODE, Fflags: w.notes}
			w.notes = 0
			n++
		}
	}
	return n, q.readable
}

// drain turns inotify's events into notes.
func (q *queue) drain() {
	var all uint32 // the masks of all events
	for size := len(q.buf); size > len(q.buf)/2; {
		size, _ = unix.Read(q.inotify, q.buf[:])
		for b := q.buf[:max(size, 0)]; len(b) > 0; {
			field := func(i int) uint32 { return binary.NativeEndian.Uint32(b[4*i:]) } // of struct inotify_event
			wd, mask, nameSize := int(int32(field(0))), field(1), field(3)
			for _, w := range q.inodes[wd] {
				q.activate(w, w.translate(mask, nameSize > 0))
			}
			all, b = all|mask, b[unix.SizeofInotifyEvent+nameSize:]
		}
	}
	overflow := all&unix.IN_Q_OVERFLOW != 0
	if !overflow && (all&unix.IN_ISDIR == 0 || all&(unix.IN_DELETE|unix.IN_MOVED_TO) == 0) {
		return
	}
	for _, w := range q.watches {
		if overflow { // a real kqueue loses nothing
			q.activate(w, NOTE_WRITE)
		}
		if w.dir && w.links > 0 {
			if w.countLinks(); w.links == 0 {
				q.activate(w, NOTE_DELETE)
			}
		}
	}
}

func (q *queue) activate(w *watch, notes uint32) {
	if notes &= w.wanted; notes != 0 && w.notes == 0 {
		q.active = append(q.active, w)
	}
	w.notes |= notes
}

// translate returns the note for an inotify event, or 0. named means that the event is about an entry of a directory.
func (w *watch) translate(mask uint32, named bool) uint32 {
	switch {
	case named && mask&nameEvents != 0, !named && mask&unix.IN_MODIFY != 0:
		return NOTE_WRITE
	case named:
		return 0
	case mask&unix.IN_MOVE_SELF != 0:
		return NOTE_RENAME
	case mask&unix.IN_ATTRIB == 0:
		return 0
	}
	before := w.links
	switch w.countLinks(); {
	case w.links == 0, w.links < before && !w.dir:
		return NOTE_DELETE
	case w.links > before && !w.dir:
		return 0 // NOTE_LINK
	}
	return NOTE_ATTRIB
}

func (w *watch) countLinks() {
	var st unix.Stat_t
	if unix.Fstat(w.fd, &st) == nil {
		w.links = uint64(st.Nlink)
	}
}
