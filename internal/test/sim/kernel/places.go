//go:build linux && (amd64 || arm64)

package kernel

import "cmp"

// This file implements DiskOptions.PositionalIDs.

// id returns the inode number that programs see.
func (n *inode) id() uint64 { return cmp.Or(n.place, n.number) }

// freePlace returns the ID of the first unused place in a directory, or 0 on a disk whose IDs are not positional.
func (n *inode) freePlace() uint64 {
	if !n.disk.options.PositionalIDs {
		return 0
	}
	used := make(map[uint64]bool, len(n.entries))
	for _, l := range n.entries {
		used[l.node.place] = true
	}
	place := n.number << 24
	for used[place] {
		place++
	}
	return place
}
