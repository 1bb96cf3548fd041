//go:build linux && (amd64 || arm64)

package kernel

import (
	"cmp"

	"golang.org/x/sys/unix"
)

// assign sets a field whose type differs between architectures.
func assign[T uint32 | uint64](field *T, value uint32) { *field = T(value) }

func (n *inode) shownCTime() int64 {
	if n.disk.options.NoCTime {
		return n.mtime
	}
	return n.ctime
}

func (n *inode) stat(st *unix.Stat_t) {
	*st = unix.Stat_t{
		Dev: n.disk.device, Ino: n.id(), Mode: n.mode, Uid: n.uid, Gid: n.gid,
		Size: n.size, Blksize: pageSize, Blocks: n.blocks * (pageSize / 512),
		Atim: unix.NsecToTimespec(n.atime), Mtim: unix.NsecToTimespec(n.mtime), Ctim: unix.NsecToTimespec(n.shownCTime()),
	}
	assign(&st.Nlink, n.links)
}

func fstat(l *link, a args) (int, errno) {
	l.node.stat(pointer[unix.Stat_t](a[1]))
	return 0, 0
}

func fstatat(l *link, a args) (int, errno) {
	l.node.stat(pointer[unix.Stat_t](a[2]))
	return 0, 0
}

func statx(l *link, a args) (int, errno) {
	stamp := func(ns int64) unix.StatxTimestamp {
		t := unix.NsecToTimespec(ns)
		return unix.StatxTimestamp{Sec: t.Sec, Nsec: uint32(t.Nsec)}
	}
	n, st := l.node, pointer[unix.Statx_t](a[4])
	*st = unix.Statx_t{
		Mask: unix.STATX_BASIC_STATS | unix.STATX_BTIME, Attributes_mask: unix.STATX_ATTR_MOUNT_ROOT,
		Dev_major: unix.Major(n.disk.device), Dev_minor: unix.Minor(n.disk.device), Ino: n.id(),
		Mode: uint16(n.mode), Nlink: n.links, Uid: n.uid, Gid: n.gid,
		Size: uint64(n.size), Blksize: pageSize, Blocks: uint64(n.blocks) * (pageSize / 512),
		Atime: stamp(n.atime), Btime: stamp(n.born), Ctime: stamp(n.shownCTime()), Mtime: stamp(n.mtime),
	}
	if n.bare || n.disk.options.PositionalIDs { // Windows lets programs set the time of creation
		st.Mask, st.Btime = unix.STATX_BASIC_STATS, unix.StatxTimestamp{}
	}
	if n == n.disk.root {
		st.Attributes = unix.STATX_ATTR_MOUNT_ROOT
	}
	return 0, 0
}

// statfs reports btrfs, because the size of that varies in normal use, as it does here with SetFree. An exFAT
// disk keeps its size, as if others had filled it.
func statfs(l *link, a args) (int, errno) {
	const inodes = 1 << 24 // they never run out
	d := l.node.disk
	free := uint64(max(0, d.capacity-d.used))
	*pointer[unix.Statfs_t](a[1]) = unix.Statfs_t{
		Type: unix.BTRFS_SUPER_MAGIC, Bsize: pageSize, Frsize: pageSize, Namelen: unix.NAME_MAX, Flags: unix.ST_RELATIME,
		Blocks: uint64(d.capacity), Bfree: free, Bavail: free, Files: inodes, Ffree: inodes,
		Fsid: unix.Fsid{Val: [2]int32{int32(d.salt), int32(d.salt >> 32)}},
	}
	if d.options.NoATime {
		pointer[unix.Statfs_t](a[1]).Flags = unix.ST_NOATIME
	}
	if d.options.NoHardLinks {
		st := pointer[unix.Statfs_t](a[1])
		st.Type, st.Blocks = unix.EXFAT_SUPER_MAGIC, firstCapacity
		st.Bfree, st.Bavail = min(free, firstCapacity), min(free, firstCapacity)
	}
	return 0, 0
}

func access(l *link, a args) (int, errno) {
	if n := l.node; a[2]&unix.X_OK != 0 && !n.isDir() && n.mode&0o111 == 0 {
		return 0, unix.EACCES
	}
	return 0, l.node.permit(uint32(a[2]))
}

// isCallers reports whether the caller has the owner's rights to the inode.
func (n *inode) isCallers() bool {
	uid := n.disk.kernel.options.UID
	return uid == 0 || uid == n.uid
}

// permitOwner checks that the caller may perform an operation that is reserved for the owner.
func (n *inode) permitOwner() errno {
	switch {
	case n.disk == n.disk.kernel.top:
		return unix.EROFS
	case !n.isCallers():
		return unix.EPERM
	}
	return 0
}

func fchmod(l *link, a args) (int, errno)   { return 0, l.chmod(uint32(a[1])) }
func fchmodat(l *link, a args) (int, errno) { return 0, l.chmod(uint32(a[2])) }

func (l *link) chmod(perm uint32) errno {
	n := l.node
	if n.is(unix.S_IFLNK) {
		return unix.EOPNOTSUPP
	}
	if err := n.permitOwner(); err != 0 {
		return err
	}
	n.change()
	n.mode = n.storedMode(n.mode&unix.S_IFMT | perm&0o7777)
	l.notify(unix.IN_ATTRIB, false)
	return 0
}

func fchown(l *link, a args) (int, errno)   { return 0, l.chown(uint32(a[1]), uint32(a[2])) }
func fchownat(l *link, a args) (int, errno) { return 0, l.chown(uint32(a[2]), uint32(a[3])) }

func (l *link) chown(uid, gid uint32) errno {
	const same = ^uint32(0)
	n, o := l.node, &l.node.disk.kernel.options
	if err := n.permitOwner(); err != 0 {
		return err
	}
	if o.UID != 0 && (uid != same && uid != n.uid || gid != same && gid != n.gid && gid != o.GID) {
		return unix.EPERM
	}
	n.change()
	mode := n.mode
	if uid != same {
		n.uid = uid
	}
	if gid != same {
		n.gid = gid
	}
	if !n.isDir() {
		if n.mode &^= unix.S_ISUID; n.mode&unix.S_IXGRP != 0 {
			n.mode &^= unix.S_ISGID
		}
	}
	if uid != same || gid != same || mode != n.mode {
		l.notify(unix.IN_ATTRIB, false)
	}
	return 0
}

func (k *Kernel) utimensat(a args) (int, errno) {
	times := [2]unix.Timespec{{Nsec: unix.UTIME_NOW}, {Nsec: unix.UTIME_NOW}}
	if a[2] != 0 {
		times = *pointer[[2]unix.Timespec](a[2])
	}
	if times[0].Nsec == unix.UTIME_OMIT && times[1].Nsec == unix.UTIME_OMIT {
		return 0, 0
	}
	if a[1] == 0 {
		f, err := k.opened(a.int(0))
		if err != 0 {
			return 0, err
		}
		return 0, f.link.setTimes(times[0], times[1])
	}
	l, err := k.find(a.int(0), text(a[1]), a.int(3))
	if err != 0 {
		return 0, err
	}
	return 0, l.setTimes(times[0], times[1])
}

func (l *link) setTimes(atime, mtime unix.Timespec) errno {
	n := l.node
	if err := cmp.Or(checkTime(atime), checkTime(mtime), n.permitOwner()); err != 0 {
		return err
	}
	n.change()
	n.setTime(&n.atime, atime)
	n.setTime(&n.mtime, mtime)
	switch {
	case atime.Nsec == unix.UTIME_OMIT:
		l.notify(unix.IN_MODIFY, false)
	case mtime.Nsec != unix.UTIME_OMIT:
		l.notify(unix.IN_ATTRIB, false)
	}
	return 0
}

func checkTime(t unix.Timespec) errno {
	if t.Nsec != unix.UTIME_NOW && t.Nsec != unix.UTIME_OMIT && (t.Nsec < 0 || t.Nsec >= 1e9) {
		return unix.EINVAL
	}
	return 0
}

func (n *inode) setTime(field *int64, t unix.Timespec) {
	switch t.Nsec {
	case unix.UTIME_OMIT:
	case unix.UTIME_NOW:
		*field = n.ctime
	default:
		*field = n.disk.round(t.Nano())
	}
}
