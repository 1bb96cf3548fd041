package replica

import (
	"cmp"
	"errors"
	"maps"
	"slices"
)

// A power loss can undo a user's rename after it was published. That is harmless if a peer has applied all of it, so
// a live rename needs no flush. But a peer that gets the entries one by one may apply only the deletion, and send that
// back to a disk which has the file under its old name. So renames are flushed before a peer can get them in parts.

// unflushedRenames are the published renames that may not be durable.
type unflushedRenames struct {
	dirs map[string]bool
	late bool // one was made while no peer was connected
}

// add notes a name of a rename: the new one, if that is known.
func (u *unflushedRenames) add(path string, late bool) {
	if u.dirs == nil {
		u.dirs = make(map[string]bool)
	}
	u.dirs[cmp.Or(dirOf(path), ".")], u.late = true, u.late || late
}

// flushRenames makes them durable.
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

// flushLateRenames makes late renames durable before a peer hears of them at all. After a power loss this node would
// publish a move again under a new stamp, which the changes that have followed it have not seen.
func (pb *publisher) flushLateRenames() {
	if committed := pb.catalog.DirtyCount() == 0 && !pb.catalog.Committing(); committed {
		pb.unflushed = unflushedRenames{}
	}
	if pb.unflushed.late && len(pb.peers) > 0 {
		pb.flushRenames()
	}
}
