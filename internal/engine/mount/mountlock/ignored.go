package mountlock

import (
	"slices"

	"resonate/locking"
	"resonate/pkg/appfiles"
)

// Each machine has its own file at an ignored path, so such a path takes no lock of the cluster. The shared memory of a
// synced database does: SQLite locks that in order to write the log.

// dropIgnored takes the ignored paths out of h, and reports whether none is left. Then h needs no lock.
func (h *PathLock) dropIgnored() bool {
	ignored := func(s locking.Scope) bool {
		rules := h.m.Folder.Rules
		return rules.Ignored(s.Path, h.o.Dir) && (!h.m.isSharedMemory(s.Path) || rules.Ignored(appfiles.Named(s.Path).Root, false))
	}
	if !slices.ContainsFunc(h.scopes, ignored) {
		return false
	}
	synced := slices.DeleteFunc(slices.Clone(h.scopes), ignored)
	if len(synced) == 0 {
		h.alone = true
		return true
	}
	if h.scopes = synced; !InScopes(synced, h.path) {
		h.path = synced[0].Path
	}
	return false
}

func (m *Manager) isSharedMemory(path string) bool {
	return appfiles.IsSharedMemory(m.Folder.Root.OpenFile, path)
}

// synced returns those of paths that are not ignored.
func (m *Manager) synced(paths []string) []string {
	ignored := func(path string) bool { return m.Folder.Rules.Ignored(path, false) }
	if !slices.ContainsFunc(paths, ignored) {
		return paths
	}
	return slices.DeleteFunc(slices.Clone(paths), ignored)
}
