package mountlock

import (
	"slices"

	"resonate/locking"
)

// Each machine has its own file at an ignored path, so such a path takes no lock of the cluster.

// dropIgnored takes the ignored paths out of h, and reports whether none is left. Then h needs no lock.
func (h *Hold) dropIgnored() bool {
	ignored := func(s locking.Scope) bool { return h.m.Folder.Rules.Ignored(s.Path, h.o.Dir) }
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

// synced returns those of paths that are not ignored.
func (m *Manager) synced(paths []string) []string {
	ignored := func(path string) bool { return m.Folder.Rules.Ignored(path, false) }
	if !slices.ContainsFunc(paths, ignored) {
		return paths
	}
	return slices.DeleteFunc(slices.Clone(paths), ignored)
}
