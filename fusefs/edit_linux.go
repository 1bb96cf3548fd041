//go:build !386 && !arm

package fusefs

import (
	"path"
	"time"

	"golang.org/x/sys/unix"

	"resonate/pkg/fs/safefs"
)

// This file lets open files follow a peer's edits. The replica installs every incoming version by a rename, so the file
// always gets a new inode on disk.
//
// If the peer has replaced the file, open handles keep the old inode, as on a local disk. If the peer has written to it
// in place, programs expect to see the new content through their descriptors. The replica then calls Edit around the
// rename, and the node switches to the new inode. readersnapshot_linux.go describes which readers keep the old version.

// Edit implements View.
func (m *Mount) Edit(path, temp string) (done func(swapped bool)) {
	return m.EditMade(path, temp, time.Time{}, time.Time{})
}

// EditMade implements View.
func (m *Mount) EditMade(path, temp string, from, until time.Time) (done func(swapped bool)) {
	var st unix.Statx_t
	old, ok := m.openKind(path, unix.S_IFREG, &st)
	if !ok {
		return func(bool) {}
	}
	old.Close()
	ref, after, ok := m.identify(temp, unix.S_IFREG)
	if !ok {
		return func(bool) {}
	}
	// The node is created even if the kernel does not know the file, because a program may open it during the swap.
	n := m.nodes.addRef(m, identityOf(&st), m.numberOf(&st), nil, "")
	if other := m.nodes.nodeOf(after); other != nil && n.isOpen() && !other.isOpen() {
		other.detach() // the peer has renamed the file, and its new name was looked up meanwhile
	}
	if n.isLost() || n.hasUnconfirmedLock() || !m.nodes.alias(n, after) {
		ref.Close()
		return func(swapped bool) {
			if swapped && n.hasUnconfirmedLock() {
				n.loseLock()
			}
			n.forget(1)
		}
	}
	// n.mu stays locked until done is called, so that no request opens the old inode for writing during the swap.
	n.mu.Lock()
	n.keepForReaders(period{from, until})
	return func(swapped bool) {
		m.edits.Add(1)
		open := swapped && n.switchTo(ref, after)
		if !swapped {
			m.nodes.dropAlias(after)
		}
		n.mu.Unlock()
		if !open {
			ref.Close()
		}
		if swapped {
			n.showEdit(open)
		}
		n.forget(1)
	}
}

// showEdit makes the kernel forget what it has cached of the version before an edit.
func (n *node) showEdit(open bool) {
	n.m.invalidator.later(func() {
		n.invalidate(open)
		n.followAppends()
	})
}

// EditRemote implements View.
func (m *Mount) EditRemote(path string, mode uint32, size, mtime int64, from, until time.Time) {
	var st unix.Statx_t
	n := m.remoteNode(path, &RemoteFile{Mode: mode, Size: size, MTime: mtime}, &st)
	switch {
	case n == nil || n.isLost():
		return
	case n.hasUnconfirmedLock():
		n.loseLock()
		return
	}
	n.mu.Lock()
	n.remoteEdits.Add(1)
	open := n.file != nil && n.file.download != nil
	n.keepForReaders(period{from, until})
	var err error
	if open {
		st.Uid, st.Gid = n.file.download.stat.Uid, n.file.download.stat.Gid
		err = n.readFrom(postpone(st))
	}
	n.mu.Unlock()
	if err != nil { // its readers must not take the old version for the current one
		n.cutOff()
	}
	n.showEdit(open)
}

// ReplaceRemote implements View.
func (m *Mount) ReplaceRemote(path string) {
	n := m.remoteNode(path, new(RemoteFile), new(unix.Statx_t))
	if n == nil {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.remoteEdits.Add(1); n.file != nil && n.file.download != nil {
		m.nodes.detach(n) // its readers keep the old version, and miss the edits of the new one
	}
}

// remoteNode returns the node of a path that is not downloaded, or nil. st describes f at that path.
func (m *Mount) remoteNode(p string, f *RemoteFile, st *unix.Statx_t) *node {
	dir, ok := m.identityAbove(p)
	if !ok {
		return nil
	}
	*st = describeRemote(dir, path.Base(p), f)
	return m.nodes.nodeOf(identityOf(st))
}

// CutOff implements View.
func (m *Mount) CutOff(path string) {
	ref, is, ok := m.identify(path, unix.S_IFREG)
	if !ok {
		return
	}
	defer ref.Close()
	if n := m.nodes.nodeOf(is); n != nil {
		n.loseLock()
		n.cutOff()
	}
}

// identify opens a path if it has the given S_IFMT bits, and returns its descriptor and its identity on disk.
func (m *Mount) identify(path string, kind uint16) (safefs.Ref, identity, bool) {
	var st unix.Statx_t
	ref, ok := m.openKind(path, kind, &st)
	return ref, identityOf(&st), ok
}

// openKind opens and describes a path, if it has the given S_IFMT bits.
func (m *Mount) openKind(path string, kind uint16, st *unix.Statx_t) (safefs.Ref, bool) {
	m.closing.RLock()
	ref, err := m.root.Ref(path)
	m.closing.RUnlock()
	if err != nil {
		return ref, false
	}
	if ref.Stat(st) != nil || st.Mode&unix.S_IFMT != kind {
		ref.Close()
		return safefs.NoRef, false
	}
	return ref, true
}

// alias registers n under a second identity, so that a lookup during the swap finds n by either inode. It fails if
// another node has that identity, which happens when another hard link of the file was edited first.
func (t *table) alias(n *node, is identity) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.find(is) != nil {
		return false
	}
	t.vacate(is, nil)
	t.byInode[is.inode] = n
	return true
}

func (t *table) dropAlias(is identity) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.byInode, is.inode)
}

// switchTo gives n the identity of another inode on disk. If n is open, it takes ownership of ref and returns true. The
// caller holds n.mu.
func (n *node) switchTo(ref safefs.Ref, is identity) bool {
	n.become(is)
	if n.file == nil {
		return false
	}
	readable := n.file.isReadable()
	n.file.release()
	if n.file = newFile(ref, false); readable {
		_ = n.file.makeReadable() // if this fails, reads fail with EBADF
	}
	return true
}
