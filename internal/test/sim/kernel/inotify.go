//go:build linux && (amd64 || arm64)

package kernel

import (
	"encoding/binary"
	"slices"

	"golang.org/x/sys/unix"
)

// An inotify is an instance of inotify(7).
type inotify struct {
	watches  []*watch
	last     int32 // the last watch descriptor issued
	queue    []event
	overflow bool // the queue has an IN_Q_OVERFLOW
	readable chan struct{}
}

type watch struct {
	inotify *inotify
	number  int32
	node    *inode
	mask    uint32
}

type event struct {
	watch        int32
	mask, cookie uint32
	name         string
}

// Readable returns a channel that receives a value when an inotify instance gets events, and that is closed with the
// instance. A reader waits on it after each read that returned EAGAIN. It is nil for any other kind of descriptor.
func (k *Kernel) Readable(fd int) <-chan struct{} {
	k.mu.Lock()
	defer k.mu.Unlock()
	if d := k.descriptor(fd); d != nil {
		return d.readable
	}
	return nil
}

func (k *Kernel) inotifyInit(a args) (int, errno) {
	in := &inotify{readable: make(chan struct{}, 1)}
	return k.newDescriptor(&file{inotify: in, flags: a.int(0) & unix.IN_NONBLOCK}), 0
}

func (k *Kernel) instance(fd int) (*inotify, errno) {
	f, err := k.file(fd)
	switch {
	case err != 0:
		return nil, err
	case f.inotify == nil:
		return nil, unix.EINVAL
	}
	return f.inotify, 0
}

func (k *Kernel) addWatch(a args) (int, errno) {
	mask, flags := uint32(a[2]), 0
	if mask&(unix.IN_ACCESS|unix.IN_OPEN|unix.IN_CLOSE_NOWRITE|unix.IN_ONESHOT|unix.IN_MASK_CREATE) != 0 {
		panic("kernel: events of reading, IN_ONESHOT and IN_MASK_CREATE are not simulated")
	}
	if mask&unix.IN_DONT_FOLLOW != 0 {
		flags = unix.AT_SYMLINK_NOFOLLOW
	}
	in, err := k.instance(a.int(0))
	if err != 0 {
		return 0, err
	}
	l, err := k.find(unix.AT_FDCWD, text(a[1]), flags)
	switch {
	case err != 0:
		return 0, err
	case mask&unix.IN_ONLYDIR != 0 && !l.node.isDir():
		return 0, unix.ENOTDIR
	case l.node.permit(unix.R_OK) != 0:
		return 0, unix.EACCES
	}
	return in.watch(l.node, mask)
}

func (in *inotify) watch(n *inode, mask uint32) (int, errno) {
	for _, w := range n.watches {
		if w.inotify == in {
			if mask&unix.IN_MASK_ADD != 0 {
				mask |= w.mask
			}
			w.mask = mask
			return int(w.number), 0
		}
	}
	if n.disk.watches >= n.disk.options.MaxWatches {
		return 0, unix.ENOSPC
	}
	n.disk.watches++
	in.last++
	w := &watch{inotify: in, number: in.last, node: n, mask: mask}
	in.watches, n.watches = append(in.watches, w), append(n.watches, w)
	return int(w.number), 0
}

func (k *Kernel) removeWatch(a args) (int, errno) {
	in, err := k.instance(a.int(0))
	if err != 0 {
		return 0, err
	}
	i := slices.IndexFunc(in.watches, func(w *watch) bool { return int(w.number) == a.int(1) })
	if i < 0 {
		return 0, unix.EINVAL
	}
	in.watches[i].end()
	return 0, 0
}

func (w *watch) end() {
	w.raise(unix.IN_IGNORED, 0, "")
	w.node.disk.watches--
	w.node.watches, w.inotify.watches = without(w.node.watches, w), without(w.inotify.watches, w)
}

func (in *inotify) close() {
	for len(in.watches) > 0 {
		in.watches[0].end()
	}
	close(in.readable)
}

// raise queues an event. Like Linux, it drops one that repeats the last in the queue, whatever its cookie.
func (w *watch) raise(mask, cookie uint32, name string) {
	in, e := w.inotify, event{w.number, mask, cookie, name}
	switch queued := len(in.queue); {
	case queued >= w.node.disk.options.MaxEvents:
		if in.overflow {
			return
		}
		in.overflow, e = true, event{watch: -1, mask: unix.IN_Q_OVERFLOW}
	case queued > 0:
		if last := in.queue[queued-1]; last.watch == e.watch && last.mask == mask && last.name == name {
			return
		}
	}
	in.queue = append(in.queue, e)
	select {
	case in.readable <- struct{}{}:
	default:
	}
}

func (in *inotify) read(out []byte) (int, errno) {
	const header = unix.SizeofInotifyEvent
	filled, taken := 0, 0
	for _, e := range in.queue {
		padded := 0
		if e.name != "" {
			padded = (len(e.name)/header + 1) * header
		}
		if filled+header+padded > len(out) {
			break
		}
		b := out[filled : filled+header+padded]
		for i, field := range [...]uint32{uint32(e.watch), e.mask, e.cookie, uint32(padded)} {
			binary.NativeEndian.PutUint32(b[4*i:], field)
		}
		clear(b[header+copy(b[header:], e.name):])
		in.overflow = in.overflow && e.mask != unix.IN_Q_OVERFLOW
		filled, taken = filled+len(b), taken+1
	}
	switch {
	case len(in.queue) == 0:
		return 0, unix.EAGAIN
	case taken == 0:
		return 0, unix.EINVAL
	}
	in.queue = slices.Delete(in.queue, 0, taken)
	return filled, 0
}

func (n *inode) dirBit() uint32 {
	if n.isDir() {
		return unix.IN_ISDIR
	}
	return 0
}

// notify raises an event at the watches of an inode.
func (n *inode) notify(mask, cookie uint32, name string) { n.notifyUnless(0, mask, cookie, name) }

// notifyUnless is like notify, but skips the watches that have flag set.
func (n *inode) notifyUnless(flag, mask, cookie uint32, name string) {
	for _, w := range n.watches {
		if w.mask&mask&unix.IN_ALL_EVENTS != 0 && w.mask&flag == 0 {
			w.raise(mask, cookie, name)
		}
	}
}

// notify raises an event in the directory of a link, and then at its inode. IN_EXCL_UNLINK hides only access to the
// content through an open file.
func (l *link) notify(mask uint32, throughFile bool) {
	var hiding uint32
	if throughFile && l.removed {
		hiding = unix.IN_EXCL_UNLINK
	}
	mask |= l.node.dirBit()
	if l.dir != nil && l.dir.disk == l.node.disk {
		l.dir.notifyUnless(hiding, mask, 0, l.name)
	}
	l.node.notifyUnless(hiding, mask, 0, "")
}

func (f *file) notify(mask uint32) { f.link.notify(mask, true) }

// notifyMove raises the events of a link that was renamed from name in dir, and may have replaced another link.
func (k *Kernel) notifyMove(l *link, dir *inode, name string, replaced *link) {
	k.cookie++
	dir.notify(unix.IN_MOVED_FROM|l.node.dirBit(), k.cookie, name)
	l.dir.notify(unix.IN_MOVED_TO|l.node.dirBit(), k.cookie, l.name)
	if replaced != nil {
		replaced.node.notify(unix.IN_ATTRIB|replaced.node.dirBit(), 0, "")
	}
	l.node.notify(unix.IN_MOVE_SELF, 0, "")
}
