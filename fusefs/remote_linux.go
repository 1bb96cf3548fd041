//go:build !386 && !arm

package fusefs

import (
	"context"
	"errors"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"resonate/pkg/fs/safefs"
)

// This file shows remote files, which are synced but not downloaded (Options.Lazy). Their attributes come from the
// synced tree. A request that needs the content downloads it first, while removing, truncating and most changes of
// attributes work without it. A file keeps its node when it is downloaded or evicted. partial_linux.go reads a file
// during its download, and stableattrs_linux.go hides downloads from stat.

const (
	// downloadTimeout limits the wait for a download. The replica ends it earlier if no peer supplies the file.
	downloadTimeout = 24 * time.Hour
	// moveTimeout limits a rename by the replica, which first sends the changes in a directory under its old name.
	moveTimeout = 10 * time.Second
)

// remoteAt describes the remote file at path. It returns nil if there is no file, or if it is downloaded.
func (m *Mount) remoteAt(path string) *RemoteFile {
	if !m.mayHaveRemote() || !m.o.Lazy && m.expectedAt(path) == nil || path == "." || isStatePath(path) {
		return nil
	}
	return m.o.Folder.RemoteAt(path)
}

// used records that a program has opened a file.
func (m *Mount) used(path string) {
	if m.o.Lazy {
		m.o.Folder.Used(path)
	}
}

// statRemote describes a file that is not downloaded, and reports whether there is one.
func (m *Mount) statRemote(p string, st *unix.Statx_t) bool {
	f := m.remoteAt(p)
	if f == nil {
		return false
	}
	dir, ok := m.identityAbove(p)
	*st = describeRemote(dir, path.Base(p), f)
	return ok
}

// statRemote is the fallback of stat for a node whose name is missing on disk. It reports whether the name is a remote
// file that n stands for, as after an eviction.
func (n *node) statRemote(parent *node, name string, st *unix.Statx_t) bool {
	if !n.m.o.Lazy || parent.withDir(func(d directory) error { return d.statName(name, st) }) != nil {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	is, _, _ := n.lastSeen()
	return identityOf(st) == is || n.adopt(is, st)
}

// adopt switches n to the file under its name, if that is the same file downloaded or evicted. The caller holds the
// mutex.
func (n *node) adopt(is identity, st *unix.Statx_t) bool {
	switch {
	case is.number&remoteBit == 0 && !isRemote(st), n.kind != unix.S_IFREG, st.Mode&unix.S_IFMT != unix.S_IFREG:
		return false
	case n.file != nil && (n.file.download == nil || !n.file.download.became(st)):
		return false
	}
	return n.become(identityOf(st))
}

// fetch downloads a file, unless it is on disk.
func (m *Mount) fetch(request context.Context, path string) error {
	if err := m.awaitExpected(request, path); err != nil || m.remoteAt(path) == nil {
		return err
	}
	ctx, cancel := withLazyTimeout(request, downloadTimeout)
	defer cancel()
	return downloadError(m.o.Folder.Fetch(ctx, path))
}

// downloadError returns what a program gets for the result of a download.
func downloadError(err error) error {
	switch {
	case errors.Is(err, unix.ENOSPC):
		return unix.ENOSPC
	case errors.Is(err, context.Canceled):
		return unix.EINTR
	case err != nil:
		return notSupplied(err)
	}
	return nil
}

// maxDownloads is how often a request downloads a file that is evicted again before it can be opened.
const maxDownloads = 3

// retryAfterDownload calls do. If that returns errNotDownloaded, it downloads the file and calls do again, up to
// maxDownloads times.
func (n *node) retryAfterDownload(ctx context.Context, do func() error) error {
	for range maxDownloads {
		if err := do(); err != errNotDownloaded {
			return err
		}
		p, err := n.path()
		if err == nil {
			err = n.m.fetch(ctx, p)
			n.awaited.Store(err == nil)
		}
		if err == nil {
			err = n.endDownload()
		}
		if err != nil {
			return err
		}
	}
	_, _, name := n.lastSeen()
	return n.m.stale.note(name)
}

// onDownloaded downloads the file of a node, and calls do with it.
func (n *node) onDownloaded(ctx context.Context, do func(*file) error) error {
	return n.retryAfterDownload(ctx, func() error {
		f, err := n.acquireFile()
		if err != nil {
			return err
		}
		defer f.release()
		if f.download != nil {
			return errNotDownloaded
		}
		return do(f)
	})
}

// openOrDownload opens a file. A program that only reads it does not wait for the whole download.
func (n *node) openOrDownload(ctx *fuse.Context, flags uint32, out *fuse.OpenOut) (h *handle, err error) {
	if n.m.o.Lazy {
		if p, err := n.path(); err == nil {
			n.m.used(p)
		}
		if flags&unix.O_ACCMODE == unix.O_RDONLY {
			h, err = n.openPartial(ctx, flags, out)
		}
		if h != nil || err != nil {
			return h, err
		}
	}
	err = n.retryAfterDownload(ctx, func() error {
		h, err = n.openLocal(ctx, flags, out)
		return err
	})
	return h, err
}

// truncateRemote replaces a file that is not downloaded by its first size bytes, under its lock. It may do nothing.
func (n *node) truncateRemote(request *fuse.Context, flags uint32, size int64) error {
	if !n.m.mayHaveRemote() {
		return nil
	}
	if p, err := n.path(); err != nil || n.m.expectedAt(p) == nil && n.m.remoteAt(p) == nil {
		return nil
	}
	ctx, cancel, claim := n.m.waitingToWrite(request, flags)
	defer cancel()
	hold, p, err := n.holdEntry(ctx, claim)
	if err != nil || p == "" {
		return err
	}
	defer hold.Release()
	switch {
	case size > 0:
		return n.shortenRemote(request, p, size)
	case n.isOpen():
		return n.emptyPostponed(p)
	}
	return n.m.o.Folder.EmptyRemote(p)
}

// shortenRemote truncates a file that is not downloaded to size, and downloads only the bytes that remain. The caller
// has the cluster's lock.
func (n *node) shortenRemote(request *fuse.Context, p string, size int64) error {
	if !n.isRemote() {
		return nil
	}
	if err := n.m.addToSections(request.Pid, n, p); err != nil {
		return err
	}
	ctx, cancel := withLazyTimeout(request, downloadTimeout)
	defer cancel()
	return downloadError(n.m.o.Folder.TruncateRemote(ctx, p, size, func() error {
		_, err := n.giveUpDownload()
		return err
	}))
}

// setRemoteAttrs tries to change the attributes of a remote file without downloading it, which works for the mode and
// the mtime. It reports whether the request is done.
func (n *node) setRemoteAttrs(p string, in *fuse.SetAttrIn) bool {
	var st unix.Statx_t
	if p == "" || !n.m.mayHaveRemote() || n.stat(&st) != nil || !isRemote(&st) {
		return false
	}
	uid, setsUID := in.GetUID()
	gid, setsGID := in.GetGID()
	if setsUID && uid != st.Uid || setsGID && gid != st.Gid {
		return false
	}
	var mode *uint32
	var mtime *int64
	if perm, ok := in.GetMode(); ok {
		mode = new(perm & 0o7777)
	}
	if t, ok := in.GetMTime(); ok {
		if mtime = new(t.UnixNano()); !time.Unix(0, *mtime).Equal(t) {
			return false
		}
	}
	if !n.m.o.Folder.SetRemoteAttrs(p, mode, mtime) {
		return false
	}
	n.showMetadata(p)
	n.remoteChanged(&st)
	return true
}

// unlinkFile deletes a file, downloaded or not. If a version is expected, the replica deletes it, together with any
// older version on disk.
func (d directory) unlinkFile(name string) error {
	if d.expected(name).isFile() {
		return d.unlinkRemote(name)
	}
	err := d.unlink(name, 0)
	if err == unix.ENOENT && d.m.o.Lazy {
		return d.unlinkRemote(name)
	}
	return err
}

// unlinkRemote lets the replica delete a remote or expected file.
func (d directory) unlinkRemote(name string) error {
	defer d.m.preventEviction(d.pathOf(name))()
	err := d.m.o.Folder.RemoveRemote(d.pathOf(name))
	switch err {
	case nil:
		d.touch()
	case unix.ENOENT: // it may just have been downloaded
		err = d.unlink(name, 0)
	}
	return err
}

// stateXattr reports where the content of a file is. It is not listed, so that no program copies it.
const stateXattr = "user.resonate.state"

func (n *node) remoteState(value []byte) (int, error) {
	p, err := n.path()
	if err != nil || isStatePath(p) {
		return 0, unix.ENODATA
	}
	return fill(value, []byte(n.m.o.Folder.State(p)))
}

// readXattrs reads extended attributes from disk, or from what is known of a file that is not downloaded.
func (n *node) readXattrs(here func(safefs.Ref) (int, error), remote func(*RemoteFile) (int, error)) (int, error) {
	for range 2 { // it may be downloaded just now
		f, err := n.acquireFile()
		if err != nil && err != errNotDownloaded {
			return 0, err
		}
		if err == nil {
			defer f.release()
		}
		if err != nil || f.download != nil {
			if p, err := n.path(); err == nil {
				if v := n.m.expectedAt(p); v.isFile() {
					return remote(&v.RemoteFile)
				}
				if known := n.m.remoteAt(p); known != nil {
					return remote(known)
				}
			}
		}
		if err == nil {
			return here(f.ref)
		}
	}
	return 0, unix.ESTALE
}

func (f *RemoteFile) getXattr(name string, value []byte) (int, error) {
	have, ok := f.Xattrs[name]
	if !ok {
		return 0, unix.ENODATA
	}
	return fill(value, have)
}

func (f *RemoteFile) listXattrs(list []byte) (int, error) {
	var names []byte
	for _, name := range slices.Sorted(maps.Keys(f.Xattrs)) {
		names = append(append(names, name...), 0)
	}
	return fill(list, names)
}

// fill answers as getxattr(2) does: if to is empty, it returns only the size.
func fill(to, from []byte) (int, error) {
	if len(to) > 0 && len(to) < len(from) {
		return 0, unix.ERANGE
	}
	copy(to, from)
	return len(from), nil
}
