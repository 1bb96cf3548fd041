package mountlock

import (
	"slices"

	"resonate/locking"
	"resonate/pkg/appfiles"
)

// This file exempts ignored paths from locking, because each machine has its own file there. The exception is the -shm
// file of a synced SQLite database, which SQLite locks in order to write the database's log.

// dropIgnored removes the ignored paths from the paths that h is to lock. It returns true if all are ignored, so that h
// needs no lock.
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
