package node

import (
	"context"

	"resonate/locking"
)

// This file connects the mount to the explicit locks.

// Renamed implements fusefs.Folder.
func (f *MountedFolder) Renamed(from, to string) {
	if f.n.locks != nil {
		f.n.locks.Renamed(context.Background(), from, to) // it has a time limit
	}
}

// markLocked tells the mount what other nodes have locked.
func (f *MountedFolder) markLocked(scopes []locking.Scope) {
	var paths, trees []string
	for _, s := range scopes {
		if s.Kind == locking.Tree {
			trees = append(trees, s.Path)
		} else {
			paths = append(paths, s.Path)
		}
	}
	f.marker.MarkLocked(paths, trees)
}
