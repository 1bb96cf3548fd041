package replica

import (
	"bytes"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/peers/moves"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file gathers the evidence for merkle.Version.Created. internal/reconcile/created.go has the rules that use it.

// withCreation sets the creation of e, the new version of c, which may be nil. synced is the previous version, or nil.
// replaced says that the path has another inode than that.
func (pb *publisher) withCreation(c *change, e, synced *merkle.Entry, replaced bool) *merkle.Entry {
	if e == nil || c.cause != reconcile.Edited {
		return e
	}
	v := e.Version
	now := merkle.Creation{Node: v.Author, Stamp: v.Stamp}
	mayBeNew := c.recreated || replaced && (c.trigger == changecheck.ByScan || !pb.editors.MayBeSavedByRename(c.path))
	switch {
	case synced == nil: // the creation costs memory, and most new files do not need it
		if e.Kind == merkle.File && (e.Size == 0 || pb.notes.MayLackNotes()) {
			v.Created = now
		}
	case !synced.Live():
		v.Created = synced.Version.Created
		if e.IsDir() || pb.reusesName(c.path, synced) {
			v.Created = now
		}
	case mayBeNew && pb.looksUnrelated(c, c.path, synced), !replaced && pb.looksOverwritten(c, synced):
		v.Created = merkle.Creation{Component: now.Component, Uncertain: true}
	}
	if v.Created == e.Version.Created {
		return e
	}
	return e.WithVersion(v)
}

// reusesName reports whether what is on disk at the path of a tombstone is new there, and no save of what has left.
func (pb *publisher) reusesName(path string, tombstone *merkle.Entry) bool {
	return pb.notes.IsReuse(path, tombstone, func() int64 {
		born, _ := pb.root.BirthTime(path) // 0 if the disk cannot tell
		return born
	})
}

// isLaterState reports whether the new file c, which was renamed from the path of the deletion gone, stems from the
// synced version of that. It may be another file that had taken the name, or a save that has not seen that version.
func (pb *publisher) isLaterState(gone, c *change) bool {
	recorded := pb.catalog.CurrentDisk(gone.path)
	same := pb.folder.Same(recorded, c.path, c.disk).Or(recorded.Inode == c.disk.Inode)
	return !pb.unseenHere(gone) && (same || !pb.looksUnrelated(c, gone.path, pb.tree.Get(gone.path)))
}

// looksUnrelated reports whether the file of a change has nothing in common with the synced one of a path. A text
// whose earlier lines are not at hand counts as related.
func (pb *publisher) looksUnrelated(c *change, path string, synced *merkle.Entry) bool {
	if synced.Kind != merkle.File || c.attrs.Kind != merkle.File || synced.Size == 0 || synced.Content == c.attrs.Content {
		return false
	}
	if c.data != nil {
		if before, err := pb.bases.Stored(synced.Content); err == nil {
			return moves.KeepsNothing(before, c.data)
		}
	}
	return pb.planner.looksBinary(c.path) && !moves.ShareBlock(pb.catalog.BlocksOf(path, synced.Content), c.blocks)
}

// looksOverwritten is looksUnrelated for a file that was written in place, as a game does with each autosave. An edit
// may well change the only line of a text, or the only block of a database or of a file that grows.
func (pb *publisher) looksOverwritten(c *change, synced *merkle.Entry) bool {
	isLine := c.data != nil && !bytes.ContainsAny(bytes.TrimSpace(c.data), "\n\x00")
	isAppended := synced.Size > 0 && synced.Size < int64(len(c.data)) && merkle.BlocksIn(c.data[:synced.Size]).Root() == synced.Content
	if c.attrs.Size == 0 || isLine || isAppended || !pb.looksUnrelated(c, c.path, synced) {
		return false
	}
	u, _ := appfiles.Of(c.path, pb.IsDatabase)
	return u.Kind == appfiles.None && !pb.editors.BeginsWith(c.path, pb.catalog.BlocksOf(c.path, synced.Content))
}

// moveReusesName reports whether a move that is about to enter the tree gives the name of a deleted file to a new one,
// as at the end of a download.
func (pb *publisher) moveReusesName(op *treeOp) bool {
	stood := pb.tree.Get(op.to)
	return stood != nil && !stood.Live() && pb.tree.Kind(op.from) == merkle.File && moves.LeavesNote(op.from, op.to) &&
		pb.reusesName(op.to, stood)
}

// publishCreation publishes the creation of such a file. That takes another version, because peers derive the one
// of the move. It has no token, so that an edit which follows the move wins.
func (pb *publisher) publishCreation(move *treeOp) {
	op, err := pb.begin(merkle.Token{})
	if err != nil { // the file then counts as an edit
		return
	}
	moved := pb.tree.Get(move.to)
	e := reconcile.Reassert(moved, op.by)
	v := e.Version
	v.Created = merkle.Creation{Component: moved.Version.Origin()}
	op.entered()
	pb.setSynced(move.to, op.after(moved, e.WithVersion(v)), nil)
}

// withReplacement notes in e, the new version of c, whether the file was replaced or created. synced is the previous
// version, or nil.
func (pb *publisher) withReplacement(c *change, e, synced *merkle.Entry) *merkle.Entry {
	recorded := pb.catalog.CurrentDisk(c.path)
	sameID := recorded.Inode == c.disk.Inode
	unwritten := sameID && c.keepBlocks
	same := recorded.Kind == merkle.File && (unwritten || pb.folder.Same(recorded, c.path, c.disk).Or(sameID))
	return pb.withCreation(c, reconcile.MarkReplaced(e, synced, !same, pb.catalog.Horizon()), synced, !same)
}
