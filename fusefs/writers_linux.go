//go:build !386 && !arm

package fusefs

import (
	"slices"

	"golang.org/x/sys/unix"
)

// This file tells the replica which files programs have open for writing, because it must not replace or delete those.
// It cannot find that out from the disk: the mount's descriptor for writes is closed when the writes pause, and may
// stay open under a lock.

// OpenUnlocked implements View.
func (m *Mount) OpenUnlocked(path string) bool {
	n := m.fileNode(path)
	return n != nil && !n.isLost() && slices.ContainsFunc(n.openHandles(), (*handle).writesUnlocked)
}

// CloseLocked implements View.
func (m *Mount) CloseLocked(path string) bool {
	n := m.fileNode(path)
	if n == nil || m.OpenUnlocked(path) {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.file != nil && n.file.closeWriter(false)
}

// writesUnlocked reports whether h is open for writing by a program that would not notice a peer's version, because it
// uses no lock. Either the close of another descriptor has ended its lock, or it has never locked h and its process
// holds no other lock.
func (h *handle) writesUnlocked() bool {
	return h.writes && (h.unlocked.Load() || !h.locks.Load() && len(h.n.m.lockers.of(h.opener)) == 0)
}

// noteUnlocked marks the other handles whose locks end because their process closes h. The program is not notified, and
// goes on as if nobody could change the file. LibreOffice does so with each document that it loads.
func (n *node) noteUnlocked(ends func(rangeLock) bool, h *handle) {
	for _, other := range n.openHandles() {
		if other != h && n.hasLock(func(l rangeLock) bool { return l.by == other.number && ends(l) }) {
			other.unlocked.Store(true)
		}
	}
}

// fileNode returns the node of the regular file at path, or nil.
func (m *Mount) fileNode(path string) *node {
	ref, is, ok := m.identify(path, unix.S_IFREG)
	if !ok {
		return nil
	}
	defer ref.Close()
	return m.nodes.nodeOf(is)
}
