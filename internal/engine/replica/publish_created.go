package replica

import (
	"slices"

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
	case pb.mayBeAnotherFile(c, synced, !replaced):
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

// stemsFromSynced reports whether the new file c, which was renamed from the path of the deletion gone, stems from the
// synced version of that. It may be another file that had taken the name, or a save that has not seen that version.
func (pb *publisher) stemsFromSynced(gone, c *change) bool {
	recorded := pb.catalog.CurrentDisk(gone.path)
	same := pb.folder.Same(recorded, c.path, c.disk).Or(recorded.Inode == c.disk.Inode)
	return !pb.isConcurrentSave(gone) && (same || !pb.looksUnrelated(c, gone.path, pb.tree.Get(gone.path)))
}

// mayBeAnotherFile reports whether the file of a change may be no edit of the synced one, as when a scanner or a game
// uses a name again. An edit may well change all of one of git's files, or the only block of a database.
func (pb *publisher) mayBeAnotherFile(c *change, synced *merkle.Entry, inPlace bool) bool {
	if !pb.looksUnrelated(c, c.path, synced) {
		return false
	}
	u, _ := appfiles.Of(c.path, func(database string) bool { return inPlace && pb.IsDatabase(database) })
	return u.Kind == appfiles.None
}

// maxComparedText is the size up to which a changed text is read again, to compare it with its synced version.
const maxComparedText = 1 << 20

// looksUnrelated reports whether the file of a change is not known to keep at least half of the synced one of a path.
func (pb *publisher) looksUnrelated(c *change, path string, synced *merkle.Entry) bool {
	if synced.Kind != merkle.File || c.attrs.Kind != merkle.File || synced.Size == 0 || synced.Content == c.attrs.Content {
		return false
	}
	if int64(len(c.data)) > synced.Size && merkle.BlocksIn(c.data[:synced.Size]).Root() == synced.Content {
		return false // it was appended to
	}
	var blocks merkle.BlockList
	if c.data == nil || synced.Size > merkle.MinBlock {
		if blocks = pb.catalog.BlocksOf(path, synced.Content); moves.KeepsHalfOfBlocks(blocks, c.blocks) {
			return false
		}
	}
	if before, err := pb.bases.Stored(synced.Content); err == nil {
		after := c.data
		if after == nil && c.attrs.Size <= maxComparedText {
			after, _ = pb.bases.ReadText(c.path, c.attrs.Content, c.attrs.Size) // nil if it has changed again
		}
		return !moves.KeepsHalfOfText(before, after)
	}
	switch {
	case moves.MayReplaceValue(synced.Size, c.data):
		return false
	case c.attrs.Size <= synced.Size, c.data != nil:
		return true
	}
	return !pb.editors.BeginsWith(c.path, blocks)
}

// moveReusesName reports whether a move that is about to enter the tree gives the name of a deleted file to a new one,
// as at the end of a download.
func (pb *publisher) moveReusesName(op *treeOp) bool {
	target := pb.tree.Get(op.to)
	return target != nil && !target.Live() && pb.tree.Kind(op.from) == merkle.File && moves.LeavesNote(op.from, op.to) &&
		pb.reusesName(op.to, target)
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

// publishLaterDirs publishes the creation of each directory that has taken the name of another without a deletion in
// between. Peers would otherwise see only other contents, and a device that was given the old one would get those.
func (pb *publisher) publishLaterDirs() {
	if len(pb.scanner.laterDirs) == 0 || !pb.catalog.Scanned() || pb.review.Open() {
		return
	}
	pb.scanner.laterDirs = slices.DeleteFunc(pb.scanner.laterDirs, func(path string) bool {
		synced := pb.tree.Get(path)
		if !synced.IsDir() || pb.catalog.CurrentDisk(path).Kind != merkle.Dir {
			return true
		}
		if !pb.allows(sendCreation, path) {
			return false
		}
		op, err := pb.begin(merkle.Token{})
		if err != nil {
			return false
		}
		e := reconcile.Reassert(synced, op.by)
		v := e.Version
		v.Created = merkle.Creation{Node: v.Author, Stamp: v.Stamp}
		op.entered()
		pb.setSynced(path, op.after(synced, e.WithVersion(v)), nil)
		return true
	})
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
