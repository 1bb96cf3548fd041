//go:build !386 && !arm

package fusefs

import (
	"encoding/binary"
	"maps"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// This file shows a file that another machine has locked without its write bits, so that an editor warns before the
// user types. The file on disk keeps its real mode.
//
// The kernel does not cache these attributes, so they are correct as soon as the lock ends, and the mount learns which
// processes have seen them. If one of those processes gives the shown mode to a file, as when it makes a backup or
// saves by a rename, the file gets the real mode instead.

const writeBits = 0o222

// lockMarks has the paths that other machines have locked, and the modes that processes were shown. The zero value
// marks nothing.
type lockMarks struct {
	locked atomic.Pointer[lockedSet] // nil: nothing is locked

	mu    sync.Mutex
	shown map[shownMode]realMode
}

// A lockedSet maps a locked path to whether all that is below it is locked, too. It is never changed.
type lockedSet map[string]bool

// A shownMode is a mode without write bits that a process has seen.
type shownMode struct{ process, perm uint32 }

type realMode struct {
	perm uint32
	seen time.Time
}

const (
	shownTime = 10 * time.Minute // how long a process is thought to remember a mode
	maxShown  = 4096
)

// covers reports whether a path is locked. The root is ".".
func (s lockedSet) covers(p string) bool {
	if _, ok := s[p]; ok {
		return true
	}
	for p != "." {
		if p = path.Dir(p); s[p] {
			return true
		}
	}
	return false
}

// MarkLocked implements View.
func (m *Mount) MarkLocked(paths, trees []string) {
	now := make(lockedSet, len(paths)+len(trees))
	for _, p := range paths {
		now[p] = false
	}
	for _, p := range trees {
		now[path.Clean(p)] = true
	}
	next := &now
	if len(now) == 0 {
		next = nil
	}
	added := maps.Clone(now)
	if before := m.marks.locked.Swap(next); before != nil {
		maps.DeleteFunc(added, func(p string, below bool) bool {
			was, ok := (*before)[p]
			return ok && (was || !below)
		})
	}
	if len(added) > 0 {
		m.invalidator.later(func() { m.invalidateLocked(added) })
	}
}

// invalidateLocked makes the kernel ask again for the attributes of the files in s.
func (m *Mount) invalidateLocked(s lockedSet) {
	above := make(map[string]bool)
	for p := range s {
		for p != "." {
			p = path.Dir(p)
			above[p] = true
		}
	}
	var walk func(dir *node, at string)
	walk = func(dir *node, at string) {
		m.nodes.mu.RLock()
		children := maps.Clone(dir.children)
		m.nodes.mu.RUnlock()
		for name, child := range children {
			switch p := path.Join(at, name); {
			case child.isDir() && (above[p] || s.covers(p)):
				walk(child, p)
			case !child.isDir() && s.covers(p) && !dir.attributesChanged(name):
				dir.invalidateName(name) // the kernel may not have processed its lookup yet
			}
		}
	}
	for _, top := range m.cachedTrees() {
		if at, err := top.path(); err == nil {
			walk(top, at)
		}
	}
}

// cachedTrees returns the directories from which all cached files can be reached: the root, and those that were renamed
// on disk and have not been looked up since.
func (m *Mount) cachedTrees() []*node {
	m.invalidator.mu.Lock()
	dirs := slices.Collect(maps.Values(m.invalidator.dirs))
	m.invalidator.mu.Unlock()
	m.nodes.mu.RLock()
	defer m.nodes.mu.RUnlock()
	return slices.DeleteFunc(dirs, (*node).isLinked)
}

// isLockedElsewhere reports whether n, which is at a path, is a file that another machine has locked.
func (n *node) isLockedElsewhere(at string) bool {
	s := n.m.marks.locked.Load()
	return s != nil && n.kind == unix.S_IFREG && s.covers(at)
}

// showLockedEntry takes the write bits from the entry of a name, if another machine has locked it.
func (d directory) showLockedEntry(name string, child *node, out *fuse.EntryOut) {
	if d.m.marks.locked.Load() != nil && child.isLockedElsewhere(d.pathOf(name)) {
		out.Mode &^= writeBits
		out.SetAttrTimeout(0)
	}
}

// showLocked takes the write bits from attributes that a thread has asked for.
func (m *Mount) showLocked(thread uint32, out *fuse.AttrOut) {
	perm := out.Mode & 0o777
	out.Mode &^= writeBits
	out.SetTimeout(0)
	process := m.lockers.ancestry.processOf(thread)
	if process == 0 {
		return
	}
	k := &m.marks
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.shown) >= maxShown { // most have ended long ago
		maps.DeleteFunc(k.shown, func(s shownMode, r realMode) bool {
			return time.Since(r.seen) > shownTime || unix.Kill(int(s.process), 0) == unix.ESRCH
		})
	}
	if k.shown == nil || len(k.shown) >= maxShown {
		k.shown = make(map[shownMode]realMode)
	}
	k.shown[shownMode{process, perm &^ writeBits}] = realMode{perm, time.Now()}
}

// intendedMode returns the mode to store when a thread sets mode. It restores the write bits if the thread's process
// has recently seen that mode on a locked file.
func (m *Mount) intendedMode(thread, mode uint32) uint32 {
	if mode&writeBits != 0 {
		return mode
	}
	k := &m.marks
	k.mu.Lock()
	none := len(k.shown) == 0
	k.mu.Unlock()
	if none {
		return mode
	}
	process := m.lockers.ancestry.processOf(thread)
	k.mu.Lock()
	defer k.mu.Unlock()
	if real, ok := k.shown[shownMode{process, mode & 0o777}]; ok && time.Since(real.seen) <= shownTime {
		return mode | real.perm
	}
	return mode
}

// The layout of an ACL that says no more than a mode: a version, and entries for the owner, the group and others.
const (
	aclHeader, aclEntry, aclPerm = 4, 8, 2
	plainACL                     = aclHeader + 3*aclEntry
)

// intendedACL restores the write bits in an ACL that a process has copied from a file which was shown as read-only
// because another machine had locked it. cp -p and sed -i copy a mode as an ACL.
func (m *Mount) intendedACL(thread uint32, acl []byte) []byte {
	if len(acl) != plainACL {
		return acl
	}
	var mode uint32
	for at := aclHeader + aclPerm; at < plainACL; at += aclEntry {
		mode = mode<<3 | uint32(binary.LittleEndian.Uint16(acl[at:])&7)
	}
	real := m.intendedMode(thread, mode)
	if real == mode {
		return acl
	}
	acl = slices.Clone(acl)
	for at := plainACL - aclEntry + aclPerm; at > aclHeader; at, real = at-aclEntry, real>>3 {
		binary.LittleEndian.PutUint16(acl[at:], uint16(real&7))
	}
	return acl
}

// refusesMode returns an error if n is shown as read-only. A new mode is usually derived from the shown one, so it must
// not wait for the end of the lock.
func (n *node) refusesMode() error {
	if n.m.marks.locked.Load() == nil {
		return nil
	}
	if at, err := n.path(); err == nil && n.isLockedElsewhere(at) {
		return ErrHeld
	}
	return nil
}
