package fusefs

import (
	"slices"

	"golang.org/x/sys/unix"
)

// The folder does not replace or delete a file that is open for writing. It sees only the mount's own descriptor, which
// is closed when the writes pause, and may stay open under a lock. So it asks the mount about the programs.

// OpenUnlocked reports whether a program that uses no lock has the file at path open for writing.
func (m *Mount) OpenUnlocked(path string) bool {
	n := m.fileNode(path)
	return n != nil && !n.isLost() && slices.ContainsFunc(n.openHandles(), (*handle).writesUnlocked)
}

// CloseLocked closes the mount's descriptor for writes to path, if that is idle and serves only programs that lock.
// It reports whether it did. The next write opens another.
func (m *Mount) CloseLocked(path string) bool {
	n := m.fileNode(path)
	if n == nil || m.OpenUnlocked(path) {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.file != nil && n.file.closeWriter(false)
}

// writesUnlocked reports whether h may write, has never asked for a lock, and its process holds none on another file.
func (h *handle) writesUnlocked() bool {
	return h.writes && !h.locks.Load() && len(h.n.m.lockers.of(h.opener)) == 0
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
