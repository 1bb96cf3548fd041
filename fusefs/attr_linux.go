//go:build !386 && !arm

package fusefs

import (
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"resonate/pkg/fs/safefs"
)

// This file reads and changes attributes: stat, truncate, chmod, chown, times and extended attributes. Each change
// takes the cluster's lock of the file, as write_linux.go describes.

// setAttr converts st into the attributes that the kernel gets. It hides downloads, and shows a pending O_TRUNC.
func (n *node) setAttr(out *fuse.Attr, st *unix.Statx_t) {
	defer n.showTruncation(out, st)
	if n.m.o.Lazy {
		st = new(n.withStableAttrs(*st))
	}
	*out = fuse.Attr{
		Ino: n.number, Size: st.Size, Blocks: st.Blocks, Blksize: st.Blksize, Mode: uint32(st.Mode), Nlink: st.Nlink,
		Rdev: uint32(unix.Mkdev(st.Rdev_major, st.Rdev_minor)), Uid: st.Uid, Gid: st.Gid,
		Atime: uint64(st.Atime.Sec), Atimensec: st.Atime.Nsec, Mtime: uint64(st.Mtime.Sec), Mtimensec: st.Mtime.Nsec,
		Ctime: uint64(st.Ctime.Sec), Ctimensec: st.Ctime.Nsec,
	}
}

// GetAttr implements fuse.RawFileSystem.
func (s *server) GetAttr(_ <-chan struct{}, in *fuse.GetAttrIn, out *fuse.AttrOut) fuse.Status {
	return s.answer(in.NodeId, s.node(in.NodeId).getAttr(in.Pid, out))
}

// getAttr fills out, and lets the kernel cache it if an inotify event would report a change.
func (n *node) getAttr(thread uint32, out *fuse.AttrOut) error {
	// This comes before the stat, so that a change in between invalidates the answer.
	kept := n.isWatched()
	var st unix.Statx_t
	if err := n.stat(&st); err != nil {
		return err
	}
	n.setAttr(&out.Attr, &st)
	switch at, err := n.path(); {
	case err == nil && n.isLockedElsewhere(at):
		n.m.showLocked(thread, out)
	case err != errNameless && kept && n.cacheable(&st):
		out.SetTimeout(cacheTime)
	case err == errNameless && n.isDir():
		out.Nlink = 0
	case err == errNameless && st.Nlink > 0: // the file's link in the history does not count
		out.Nlink--
	}
	return nil
}

// SetAttr implements fuse.RawFileSystem.
func (s *server) SetAttr(cancel <-chan struct{}, in *fuse.SetAttrIn, out *fuse.AttrOut) fuse.Status {
	ctx, n := request(cancel, &in.InHeader), s.node(in.NodeId)
	if in.Valid&fuse.FATTR_MODE != 0 && !n.isDir() {
		if err := n.refusesMode(); err != nil {
			return s.answer(in.NodeId, err)
		}
		in.Mode = s.intendedMode(in.Pid, in.Mode)
	}
	if size, ok := in.GetSize(); ok {
		if err := n.resize(ctx, 0, int64(size)); err != nil {
			return s.answer(in.NodeId, err)
		}
	}
	if in.Valid&(fuse.FATTR_MODE|fuse.FATTR_UID|fuse.FATTR_GID) != 0 || timesOf(in) != nil {
		if err := n.changeAttributes(ctx, in, func(f *file) error { return n.setAttributes(f, in) }); err != nil {
			return s.answer(in.NodeId, err)
		}
	}
	if n.paged.Load() && in.Valid&fuse.FATTR_SIZE == 0 {
		// The file may have changed. The kernel drops its pages when it sees another mtime, but not in this answer.
		s.invalidator.later(func() { n.invalidate(true) })
	}
	return s.answer(in.NodeId, n.getAttr(in.Pid, out))
}

// resize truncates a file. It downloads only the bytes that remain.
func (n *node) resize(ctx *fuse.Context, flags uint32, size int64) error {
	if err := n.truncateRemote(ctx, flags, size); err != nil {
		return err
	}
	return n.write(ctx, flags, truncate(size))
}

// changeAttributes calls do under the cluster's lock of n. If that needs a long download, it answers ESTALE where it
// can, so that the kernel retries the call after the download (deferred_linux.go). in is nil for extended attributes.
func (n *node) changeAttributes(request *fuse.Context, in *fuse.SetAttrIn, do func(*file) error) error {
	change := func(brief bool) error { return n.changeAttributesNow(request, in, brief, do) }
	if dir := n.defersIn(); dir != nil {
		return dir.deferring(request.Pid, change)
	}
	return change(false)
}

// changeAttributesNow is one attempt of changeAttributes. If brief is set, it returns a transferError instead of
// waiting long for a download.
func (n *node) changeAttributesNow(request *fuse.Context, in *fuse.SetAttrIn, brief bool, do func(*file) error) error {
	if n.isLost() {
		return errLockLost
	}
	ctx, cancel, claim := n.m.waitingForName(request, brief)
	defer cancel()
	hold, p, err := n.holdEntry(ctx, claim)
	if err != nil {
		return err
	}
	defer hold.Release()
	if n.isDir() {
		return n.onDownloaded(request, func(f *file) error { return n.m.visibly(func() error { return do(f) }) })
	}
	defer n.m.preventEviction(p)()
	if in != nil && n.setRemoteAttrs(p, in) {
		return nil
	}
	// The last test tells a file that is not downloaded from a stale node.
	if brief && n.isRemote() && n.withFile(func(safefs.Ref) error { return nil }) == errNotDownloaded {
		if err := n.m.fetchWait(p).briefly(request, brief); err != nil {
			return err
		}
	}
	return n.onDownloaded(request, do)
}

// setAttributes changes owner, mode and times, in that order: a new owner clears the setuid and setgid bits.
func (n *node) setAttributes(f *file, in *fuse.SetAttrIn) error {
	uid, gid := -1, -1
	if id, ok := in.GetUID(); ok {
		uid = int(id)
	}
	if id, ok := in.GetGID(); ok {
		gid = int(id)
	}
	if uid >= 0 || gid >= 0 {
		if err := f.ref.Chown(uid, gid); err != nil {
			return err
		}
	}
	if mode, ok := in.GetMode(); ok {
		if err := f.chmod(mode&0o7777, !n.isDir() && n.hasWriters()); err != nil {
			return err
		}
	}
	if times := timesOf(in); times != nil {
		return f.ref.SetTimes(*times)
	}
	return nil
}

func (n *node) hasWriters() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.writers > 0
}

// timesOf returns the times to be set; nil: none.
func timesOf(in *fuse.SetAttrIn) *[2]unix.Timespec {
	times := [2]unix.Timespec{{Nsec: unix.UTIME_OMIT}, {Nsec: unix.UTIME_OMIT}}
	if in.Valid&fuse.FATTR_ATIME != 0 {
		times[0] = unix.Timespec{Sec: int64(in.Atime), Nsec: int64(in.Atimensec)}
	}
	if in.Valid&fuse.FATTR_MTIME != 0 {
		times[1] = unix.Timespec{Sec: int64(in.Mtime), Nsec: int64(in.Mtimensec)}
	}
	if in.Valid&fuse.FATTR_ATIME_NOW != 0 {
		times[0] = unix.Timespec{Nsec: unix.UTIME_NOW}
	}
	if in.Valid&fuse.FATTR_MTIME_NOW != 0 {
		times[1] = unix.Timespec{Nsec: unix.UTIME_NOW}
	}
	if times[0].Nsec == unix.UTIME_OMIT && times[1].Nsec == unix.UTIME_OMIT {
		return nil
	}
	return &times
}

// GetXAttr implements fuse.RawFileSystem.
func (s *server) GetXAttr(_ <-chan struct{}, in *fuse.InHeader, name string, dest []byte) (uint32, fuse.Status) {
	n := s.node(in.NodeId)
	if s.o.Lazy && name == stateXattr {
		return sized(n.remoteState(dest))
	}
	size, err := n.readXattrs(
		func(ref safefs.Ref) (int, error) { return ref.GetXattr(name, dest) },
		func(remote *RemoteFile) (int, error) { return remote.getXattr(name, dest) })
	// With EOPNOTSUPP for an ACL, the kernel would refuse all access.
	if err == unix.EOPNOTSUPP && (name == accessACL || name == defaultACL) {
		err = unix.ENODATA
	}
	return sized(size, err)
}

// ListXAttr implements fuse.RawFileSystem.
func (s *server) ListXAttr(_ <-chan struct{}, in *fuse.InHeader, dest []byte) (uint32, fuse.Status) {
	return sized(s.node(in.NodeId).readXattrs(
		func(ref safefs.Ref) (int, error) { return ref.ListXattrs(dest) },
		func(remote *RemoteFile) (int, error) { return remote.listXattrs(dest) }))
}

func sized(size int, err error) (uint32, fuse.Status) { return uint32(max(size, 0)), statusOf(err) }

// SetXAttr implements fuse.RawFileSystem.
func (s *server) SetXAttr(cancel <-chan struct{}, in *fuse.SetXAttrIn, name string, value []byte) fuse.Status {
	if s.o.Lazy && name == stateXattr {
		return fuse.EPERM
	}
	n := s.node(in.NodeId)
	if name == accessACL && !n.isDir() {
		if err := n.refusesMode(); err != nil {
			return s.answer(in.NodeId, err)
		}
		value = s.intendedACL(in.Pid, value)
	}
	return s.answer(in.NodeId, n.changeAttributes(request(cancel, &in.InHeader), nil, func(f *file) error {
		return f.ref.SetXattr(name, value, int(in.Flags))
	}))
}

// RemoveXAttr implements fuse.RawFileSystem.
func (s *server) RemoveXAttr(cancel <-chan struct{}, in *fuse.InHeader, name string) fuse.Status {
	return s.answer(in.NodeId, s.node(in.NodeId).changeAttributes(request(cancel, in), nil, func(f *file) error { return f.ref.RemoveXattr(name) }))
}
