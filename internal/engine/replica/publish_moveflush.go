package replica

import (
	"cmp"
	"errors"
	"maps"
	"slices"
)

// This file makes local renames durable when that is needed. A user's rename is not flushed to disk, so a power loss
// can undo it after it was published. That is harmless if a peer has applied the whole rename, so a move that a
// connected peer repeats needs no flush.
//
// A peer that gets the entries one by one may have applied only the deletion of the old name. It would send that
// deletion back to this disk, where the file has its old name again, and no folder would have the file. So renames are
// flushed before a peer can get them in parts.

// unflushedRenames tracks the published renames that may not be durable yet.
type unflushedRenames struct {
	dirs map[string]bool
	// late is true if a rename was published while no peer was connected, or was found by a scan.
	late bool
}

// add records a rename by one of its names, which should be the new one if that is known.
func (u *unflushedRenames) add(path string, late bool) {
	if u.dirs == nil {
		u.dirs = make(map[string]bool)
	}
	u.dirs[cmp.Or(dirOf(path), ".")], u.late = true, u.late || late
}

// flushRenames makes the published local renames durable: it logs this node's new state, and flushes their directories
// to disk.
func (pb *publisher) flushRenames() {
	if len(pb.unflushed.dirs) == 0 {
		return
	}
	dirs := slices.Sorted(maps.Keys(pb.unflushed.dirs))
	if err := errors.Join(pb.catalog.WriteAhead(), pb.flusher.Now(dirs...)); err != nil {
		pb.log.Debug("cannot flush the latest moves", "cause", err)
	}
	pb.unflushed = unflushedRenames{}
}

// flushLateRenames flushes renames to disk before a connected peer hears of them, if one was published while no peer
// was connected or was found by a scan. After a power loss this node would otherwise publish the same move again under
// a new stamp, which the peer's changes that followed the first move have not seen. A commit of the index makes all
// renames durable, so it clears the list.
func (pb *publisher) flushLateRenames() {
	if committed := pb.catalog.DirtyCount() == 0 && !pb.catalog.Committing(); committed {
		pb.unflushed = unflushedRenames{}
	}
	if pb.unflushed.late && len(pb.peers) > 0 {
		pb.flushRenames()
	}
}
