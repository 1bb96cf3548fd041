//go:build linux && (amd64 || arm64)

package kernel

import (
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// A file is an open file description, as open(2) creates it. Descriptors and memory maps refer to it.
type file struct {
	link    *link    // nil for an inotify instance
	inotify *inotify // nil for anything else
	flags   int
	offset  int64
	listing []link // of a directory that is being read
	refs    int
	lock    int // LOCK_SH, LOCK_EX or 0
	lease   lease
}

func (f *file) reads() bool  { return f.flags&unix.O_ACCMODE != unix.O_WRONLY }
func (f *file) writes() bool { return f.flags&unix.O_ACCMODE != unix.O_RDONLY }

type descriptor struct {
	file     *file // nil if it is closed or revoked
	owner    *Process
	revoked  bool          // by a kill or a power loss, and not closed since
	readable chan struct{} // of an inotify instance; it outlives the file
}

func (k *Kernel) descriptor(fd int) *descriptor {
	if fd < FirstFD || fd-FirstFD >= len(k.descriptors) {
		return nil
	}
	return &k.descriptors[fd-FirstFD]
}

func (k *Kernel) file(fd int) (*file, errno) {
	switch d := k.descriptor(fd); {
	case d != nil && d.file != nil:
		return d.file, 0
	case d != nil && d.revoked:
		return nil, unix.EIO
	}
	return nil, unix.EBADF
}

// opened returns a file of a disk that was opened without O_PATH.
func (k *Kernel) opened(fd int) (*file, errno) {
	f, err := k.file(fd)
	switch {
	case err != 0:
		return nil, err
	case f.link == nil:
		return nil, unix.EINVAL
	case f.flags&unix.O_PATH != 0:
		return nil, unix.EBADF
	}
	return f, 0
}

func (k *Kernel) newDescriptor(f *file) int {
	f.refs++
	d := descriptor{file: f, owner: k.caller}
	if f.inotify != nil {
		d.readable = f.inotify.readable
	}
	k.descriptors = append(k.descriptors, d)
	return FirstFD + len(k.descriptors) - 1
}

// revoke revokes the descriptors and memory maps that match.
func (k *Kernel) revoke(matches func(owner *Process, f *file) bool) {
	for i, d := range k.descriptors {
		if d.file != nil && matches(d.owner, d.file) {
			k.descriptors[i] = descriptor{revoked: true, readable: d.readable}
			d.file.release()
		}
	}
	for _, m := range k.mappings {
		if m.file != nil && matches(m.owner, m.file) {
			m.freeze()
		}
	}
}

func (k *Kernel) openat(a args) (int, errno) {
	return k.open(a.int(0), text(a[1]), a.int(2), uint32(a[3]), 0)
}

// pathFlags are the flags that have an effect together with O_PATH.
const pathFlags = unix.O_PATH | unix.O_DIRECTORY | unix.O_NOFOLLOW | unix.O_CLOEXEC

func (k *Kernel) openat2(a args) (int, errno) {
	const known = unix.RESOLVE_BENEATH | unix.RESOLVE_NO_SYMLINKS | unix.RESOLVE_NO_MAGICLINKS | unix.RESOLVE_NO_XDEV
	how := *pointer[unix.OpenHow](a[2])
	if how.Resolve&^known != 0 {
		panic("kernel: openat2 with these RESOLVE flags is not simulated")
	}
	if how.Mode&^0o7777 != 0 || how.Mode != 0 && how.Flags&unix.O_CREAT == 0 ||
		how.Flags&unix.O_PATH != 0 && how.Flags&^pathFlags != 0 {
		return 0, unix.EINVAL
	}
	return k.open(a.int(0), text(a[1]), int(how.Flags), uint32(how.Mode), how.Resolve)
}

func (k *Kernel) open(dirfd int, path string, flags int, mode uint32, resolve uint64) (int, errno) {
	if flags&unix.O_PATH != 0 {
		flags &= pathFlags
	}
	creates, end := flags&unix.O_CREAT != 0, follow
	switch content := procFiles[path]; {
	case content != nil:
		return k.openText(content(k.machine())), 0
	case flags&unix.O_TMPFILE == unix.O_TMPFILE:
		return 0, unix.EOPNOTSUPP
	case creates && flags&unix.O_DIRECTORY != 0:
		return 0, unix.EINVAL
	case creates && flags&(unix.O_EXCL|unix.O_NOFOLLOW) != 0:
		end = stop
	case creates:
		end = followBare
	case flags&unix.O_NOFOLLOW != 0:
		end = followSlash
	}
	p, err := k.locate(dirfd, path, end, resolve)
	switch {
	case err != 0:
	case creates && p.slash && !p.isDots():
		err = unix.EISDIR
	case creates && p.link == nil:
		p.link, err = p.dir.create(p.name, unix.S_IFREG|mode&0o7777&^umask)
	default:
		if err = p.exists(); err == 0 {
			err = p.link.prepareOpen(flags)
		}
	}
	if err != 0 {
		return 0, err
	}
	return k.newDescriptor(p.link.open(flags)), 0
}

// prepareOpen checks that an existing file may be opened, and truncates it if the flags say so.
func (l *link) prepareOpen(flags int) errno {
	n := l.node
	want := [...]uint32{unix.R_OK, unix.W_OK, unix.R_OK | unix.W_OK, unix.R_OK | unix.W_OK}[flags&unix.O_ACCMODE]
	if flags&unix.O_TRUNC != 0 {
		want |= unix.W_OK
	}
	switch {
	case flags&unix.O_CREAT != 0 && flags&unix.O_EXCL != 0:
		return unix.EEXIST
	case flags&unix.O_DIRECTORY != 0 && !n.isDir():
		return unix.ENOTDIR
	case flags&unix.O_PATH != 0:
		return 0
	case n.is(unix.S_IFLNK):
		return unix.ELOOP
	case n.isDir() && (flags&unix.O_CREAT != 0 || want&unix.W_OK != 0):
		return unix.EISDIR
	}
	if err := n.permit(want); err != 0 {
		return err
	}
	switch {
	case n.is(unix.S_IFSOCK), n.is(unix.S_IFIFO) && want != unix.R_OK: // pipes never have a reader here
		return unix.ENXIO
	case !n.breakLeases(flags&unix.O_ACCMODE != unix.O_RDONLY, flags&unix.O_NONBLOCK == 0):
		return unix.EAGAIN
	case flags&unix.O_TRUNC != 0:
		l.resize(0)
	}
	return 0
}

func (l *link) open(flags int) *file {
	f := &file{link: l, flags: flags &^ (unix.O_CREAT | unix.O_EXCL | unix.O_TRUNC | unix.O_NOCTTY | unix.O_CLOEXEC)}
	l.hold()
	l.node.handles++
	if flags&unix.O_PATH == 0 {
		l.node.opens = append(l.node.opens, f)
	}
	return f
}

func (k *Kernel) close(a args) (int, errno) {
	d := k.descriptor(a.int(0))
	if d == nil || d.file == nil && !d.revoked {
		return 0, unix.EBADF
	}
	if d.file != nil {
		d.file.release()
	}
	*d = descriptor{readable: d.readable}
	return 0, 0
}

// release drops a reference. The last one also releases the file's lock and lease.
func (f *file) release() {
	if f.refs--; f.refs > 0 {
		return
	}
	if f.inotify != nil {
		f.inotify.close()
		return
	}
	if f.writes() {
		f.notify(unix.IN_CLOSE_WRITE)
	}
	n := f.link.node
	n.opens = without(n.opens, f)
	n.handles--
	f.link.release()
}

func without[T comparable](list []T, member T) []T {
	return slices.DeleteFunc(list, func(t T) bool { return t == member })
}

func (k *Kernel) dup(a args) (int, errno) {
	f, err := k.file(a.int(0))
	if err != 0 {
		return 0, err
	}
	return k.newDescriptor(f), 0
}

func (k *Kernel) fcntl(a args) (int, errno) {
	const settable = unix.O_APPEND | unix.O_NONBLOCK | unix.O_DIRECT | unix.O_NOATIME
	f, err := k.file(a.int(0))
	if err != 0 {
		return 0, err
	}
	switch a.int(1) {
	case unix.F_DUPFD, unix.F_DUPFD_CLOEXEC:
		return k.newDescriptor(f), 0
	case unix.F_GETFD:
		return unix.FD_CLOEXEC, 0
	case unix.F_SETFD: // no program is executed here
		return 0, 0
	case unix.F_GETFL:
		return f.flags, 0
	case unix.F_SETFL:
		if f.flags&unix.O_PATH != 0 {
			return 0, unix.EBADF
		}
		f.flags = f.flags&^settable | a.int(2)&settable
		return 0, 0
	case unix.F_SETLEASE:
		if f, err = k.opened(a.int(0)); err != 0 {
			return 0, err
		}
		return 0, f.setLease(a.int(2))
	case unix.F_GETLEASE:
		return f.lease.kind(), 0
	case unix.F_OFD_GETLK: // no program takes such a lock here
		pointer[unix.Flock_t](a[2]).Type = unix.F_UNLCK
		return 0, 0
	}
	panic("kernel: fcntl " + strconv.Itoa(a.int(1)) + " is not simulated")
}
