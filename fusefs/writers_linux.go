//go:build !386 && !arm

package fusefs

import (
	"slices"

	"golang.org/x/sys/unix"
)

// The folder does not replace or delete a file that is open for writing. It sees only the mount's own descriptor, which
// is closed when the writes pause, and may stay open under a lock. So it asks the mount about the programs.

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

// writesUnlocked reports whether h may write, and no lock tells its program when to read the file again. Either it has
// lost its lock, or it has never asked for one, and its process holds none on another file.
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
