//go:build !portable

package pathwatch

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// The events that a watch asks for.
const (
	replaced = unix.IN_MOVE_SELF | unix.IN_DELETE_SELF
	written  = replaced | unix.IN_MODIFY | unix.IN_ATTRIB // a file that is open when it is removed raises only the latter
	added    = unix.IN_CREATE | unix.IN_MOVED_TO          // to a directory
)

// maxChanged bounds queue.changed. Each replaced file leaves a watch there.
const maxChanged = 1024

// localTypes are file systems whose changes all pass through this kernel, by their numbers in statfs(2).
var localTypes = []uint32{
	unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, unix.BCACHEFS_SUPER_MAGIC,
	unix.TMPFS_MAGIC, unix.OVERLAYFS_SUPER_MAGIC, unix.MSDOS_SUPER_MAGIC, unix.EXFAT_SUPER_MAGIC,
	0x2fc12fc1, // ZFS
	0x7366746e, // ntfs3
}

// A queue has the events of all watched paths. They are numbered as they are taken.
type queue struct {
	inotify int
	mounts  int // can be polled for changes of the mounts, which inotify does not report

	mu      sync.Mutex // never held during a call on a path, whose disk may be frozen
	taken   uint64
	changed map[int]uint64 // the last event of each watch
	lost    uint64         // the last event after which any path may have changed
}

var events atomic.Pointer[queue] // nil before Enable

// Enable takes an inotify instance for the rest of the process's life, and reports whether it has got one. That is only
// worthwhile in a daemon: a process that has one takes some milliseconds longer to exit.
func Enable() bool { return enable() }

var enable = sync.OnceValue(func() bool {
	mounts, err := unix.Open("/proc/self/mountinfo", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	inotify, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	if err != nil {
		unix.Close(mounts)
		return false
	}
	events.Store(&queue{inotify: inotify, mounts: mounts, changed: make(map[int]uint64)})
	return true
})

// take takes all queued events. The caller holds the mutex.
func (q *queue) take() {
	for {
		ready := [...]unix.PollFd{{Fd: int32(q.inotify), Events: unix.POLLIN}, {Fd: int32(q.mounts), Events: unix.POLLPRI}}
		_, err := unix.Poll(ready[:], 0)
		if err == unix.EINTR {
			continue
		}
		if ready[0].Revents != 0 {
			err = q.read()
		}
		if err != nil || ready[1].Revents != 0 || len(q.changed) > maxChanged {
			q.forget()
		}
		if err != nil || ready[0].Revents == 0 {
			return
		}
	}
}

// read takes some queued events.
func (q *queue) read() error {
	var buffer [4096]byte
	n, err := unix.Read(q.inotify, buffer[:])
	for b := buffer[:max(n, 0)]; len(b) > 0; b = b[unix.SizeofInotifyEvent+binary.NativeEndian.Uint32(b[12:]):] {
		q.taken++
		q.changed[int(binary.NativeEndian.Uint32(b))] = q.taken
		if binary.NativeEndian.Uint32(b[4:])&unix.IN_Q_OVERFLOW != 0 {
			q.forget()
		}
	}
	return err
}

// forget makes all paths count as changed.
func (q *queue) forget() {
	q.taken++
	q.lost = q.taken
	clear(q.changed)
}

// A mark holds until there is an event for a path, or for a directory or link that leads to it. The zero value never
// holds.
type mark struct {
	since   uint64 // the last event before the watches were added
	watches []int
}

func (m mark) holds() bool {
	if m.watches == nil {
		return false
	}
	q := events.Load()
	q.mu.Lock()
	defer q.mu.Unlock()
	q.take()
	return q.lost <= m.since && !slices.ContainsFunc(m.watches, func(w int) bool { return q.changed[w] > m.since })
}

// markOf watches a path. It returns the zero mark if it cannot.
func markOf(path string) (m mark) {
	q := events.Load()
	if q == nil || !filepath.IsAbs(path) {
		return mark{}
	}
	q.mu.Lock()
	q.take()
	m.since = q.taken
	q.mu.Unlock()
	if m.watchPath(filepath.Clean(path)) != nil {
		return mark{}
	}
	return m
}

// markOfEntries is markOf for a directory and the names in it.
func markOfEntries(dir string) mark {
	m := markOf(dir)
	if m.watches == nil || m.add(dir, added|unix.IN_DELETE|unix.IN_MOVED_FROM) != nil {
		return mark{}
	}
	return m
}

var errUnreported = errors.New("changes there raise no events")

// watchPath watches the elements of a path, up to the first that is missing.
func (m *mark) watchPath(path string) error {
	at, kind, err := m.watchElements(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if err := m.add(filepath.Dir(at), added); err != nil {
			return err
		}
		if _, err := os.Lstat(at); !errors.Is(err, fs.ErrNotExist) { // it has been created meanwhile
			return errUnreported
		}
		at = filepath.Dir(at)
	case err != nil:
		return err
	case kind.IsDir(): // one that is open raises no event of its own when it is removed
		if err := m.add(filepath.Dir(at), unix.IN_DELETE); err != nil {
			return err
		}
	}
	var disk unix.Statfs_t
	if unix.Statfs(at, &disk) != nil || !slices.Contains(localTypes, uint32(disk.Type)) {
		return errUnreported
	}
	return nil
}

// watchElements watches the elements of a path from the top, and the targets of links. It returns the last element that
// it has come to, with its type.
func (m *mark) watchElements(path string) (at string, kind fs.FileMode, err error) {
	if path == "/" {
		return path, fs.ModeDir, nil
	}
	if at, kind, err = m.watchElements(filepath.Dir(path)); err != nil {
		return at, kind, err
	}
	info, err := os.Lstat(path)
	if err != nil {
		return path, 0, err
	}
	if info.IsDir() {
		if err = m.add(path, replaced|unix.IN_ONLYDIR|unix.IN_DONT_FOLLOW); err == unix.EACCES { // such as a private /home
			err = nil
		}
		return path, fs.ModeDir, err
	}
	if err := m.add(path, written|unix.IN_DONT_FOLLOW); err != nil || info.Mode()&fs.ModeSymlink == 0 {
		return path, info.Mode().Type(), err
	}
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return path, 0, errUnreported
	}
	return m.watchElements(target)
}

func (m *mark) add(path string, mask uint32) error {
	w, err := unix.InotifyAddWatch(events.Load().inotify, path, mask|unix.IN_MASK_ADD)
	if err == nil {
		m.watches = append(m.watches, w)
	}
	return err
}
