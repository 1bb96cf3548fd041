package replica

import (
	"slices"

	"resonate/internal/reconcile"
)

// This file finds the directories that an operation deletes completely, so that each can be announced in one message.
// receive_remove.go applies that message on a peer.

// minRemoval is the least number of deletions that are announced as one operation.
const minRemoval = 4

// removals returns a treeOp for each topmost directory that the changes in out delete completely, and the set of the
// changes that these operations cover. It must be called before the tree changes.
func (pb *publisher) removals(out []*change, by reconcile.Author) (ops []*treeOp, inOps map[*change]bool) {
	gone := make(map[string]*change)
	var dirs []string
	for _, c := range out {
		if c.attrs == nil {
			gone[c.path] = c
			if pb.tree.Get(c.path).IsDir() {
				dirs = append(dirs, c.path)
			}
		}
	}
	if len(gone) < minRemoval {
		return nil, nil
	}
	inOps = make(map[*change]bool)
	slices.Sort(dirs)
	for _, dir := range dirs {
		if inOps[gone[dir]] {
			continue // The operation of a directory above it covers it.
		}
		if parts := pb.deletionsBelow(dir, gone); len(parts) >= minRemoval {
			for _, c := range parts {
				inOps[c] = true
			}
			ops = append(ops, &treeOp{from: dir, state: pb.tree.State(dir), by: by, entries: len(parts)})
		}
	}
	return ops, inOps
}

// deletionsBelow returns the deletions in gone that are at or below dir. It returns nil if any live entry below dir is
// not among them.
func (pb *publisher) deletionsBelow(dir string, gone map[string]*change) []*change {
	parts := []*change{gone[dir]}
	for path, e := range pb.tree.All(dir) {
		if !e.Live() {
			continue
		}
		c := gone[path]
		if c == nil {
			return nil
		}
		parts = append(parts, c)
	}
	return parts
}
