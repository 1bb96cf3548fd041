package replica

import (
	"slices"

	"resonate/internal/engine/peers/moves"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// A file may be an edit of the last file of its name, or a new file that only reuses the name, as when a scanner calls
// each document scan.pdf. The difference matters if a peer has renamed the earlier file meanwhile: an edit follows that
// rename, and a new file must not. Version vectors look the same in both cases, so a version records in
// merkle.Version.Created when its file was created.
//
// This file sets that field, from inodes, birth times and a comparison of contents. reconcile/created.go has the rules
// that read it.

// withCreation returns e, the new version of c, with Version.Created set if c is or may be a new file. e may be nil.
// synced is the previous version, or nil. replaced is true if the file on disk is not the recorded one.
func (pb *publisher) withCreation(c *change, e, synced *merkle.Entry, replaced bool) *merkle.Entry {
	if e == nil || c.cause != reconcile.Edited {
		return e
	}
	v := e.Version
	now := merkle.Creation{Node: v.Author, Stamp: v.Stamp}
	switch {
	case synced == nil:
		// The field costs memory, and a file without a previous version rarely needs it.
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

// reusesName reports whether the file at path, where the tree has a tombstone, is a new file. The alternative is an
// editor's save, which renames the old file to a backup name and then writes the path again.
func (pb *publisher) reusesName(path string, tombstone *merkle.Entry) bool {
	return pb.notes.IsReuse(path, tombstone, func() int64 {
		born, _ := pb.root.BirthTime(path) // 0 if the disk cannot tell
		return born
	})
}

// stemsFromSynced is for a renamed file: gone is the deletion of its old name, and c the change at its new one. It
// reports whether the file derives from the synced version of the old name. It does not if it is an unrelated file that
// had taken that name, or a save that has not seen the synced version.
func (pb *publisher) stemsFromSynced(gone, c *change) bool {
	recorded := pb.catalog.CurrentDisk(gone.path)
	same := pb.folder.Same(recorded, c.path, c.disk).Or(recorded.Inode == c.disk.Inode)
	return !pb.isConcurrentSave(gone) && (same || !pb.looksUnrelated(c, gone.path, pb.tree.Get(gone.path)))
}

// mayBeAnotherFile reports whether the file of c may be a different file with the same name, and no edit of synced.
// inPlace is true if it has kept its inode. Git's files and databases that were written in place always count as
// edited, because an ordinary write may change all of their content.
func (pb *publisher) mayBeAnotherFile(c *change, synced *merkle.Entry, inPlace bool) bool {
	if !pb.looksUnrelated(c, c.path, synced) {
		return false
	}
	u, _ := appfiles.Of(c.path, func(database string) bool { return inPlace && pb.IsDatabase(database) })
	return u.Kind == appfiles.None
}

// maxComparedText is the size up to which a changed text is read again, to compare it with its synced version.
const maxComparedText = 1 << 20

// looksUnrelated reports whether the file of c may have lost more than half of synced, the version of path. It compares
// blocks first, and then texts if the old text is stored as a merge base. Without evidence that half is kept, the file
// looks unrelated.
func (pb *publisher) looksUnrelated(c *change, path string, synced *merkle.Entry) bool {
	if synced.Kind != merkle.File || c.attrs.Kind != merkle.File || synced.Size == 0 || synced.Content == c.attrs.Content {
		return false
	}
	if int64(len(c.data)) > synced.Size && merkle.BlocksIn(c.data[:synced.Size]).Root() == synced.Content {
		return false // The change only appends.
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
			after, _ = pb.bases.ReadText(c.path, c.attrs.Content, c.attrs.Size) // nil if the file has changed again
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

// moveReusesName reports whether a move gives the name of a deleted file to a new file, as a browser does at the end of
// a download. It must be called before the move enters the tree.
func (pb *publisher) moveReusesName(op *treeOp) bool {
	target := pb.tree.Get(op.to)
	return target != nil && !target.Live() && pb.tree.Kind(op.from) == merkle.File && moves.LeavesNote(op.from, op.to) &&
		pb.reusesName(op.to, target)
}

// publishCreation marks the target of a move as a new file, after moveReusesName has reported that. This takes a second
// version, because each peer derives the version of the move by itself. The second version has no token, so that a
// peer's edit which follows the move wins against it.
func (pb *publisher) publishCreation(move *treeOp) {
	op, err := pb.begin(merkle.Token{})
	if err != nil { // The file then counts as an edit.
		return
	}
	moved := pb.tree.Get(move.to)
	e := reconcile.Reassert(moved, op.by)
	v := e.Version
	v.Created = merkle.Creation{Component: moved.Version.Origin()}
	op.entered()
	pb.setSynced(move.to, op.after(moved, e.WithVersion(v)), nil)
}

// publishLaterDirs publishes a version with a new creation for each directory that has replaced another one of the same
// name, without a published deletion in between. Peers would otherwise take it for the old directory with other
// contents, and a device that was given access to the old directory would get the new one.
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

// withReplacement returns e, the new version of c, marked with whether the file was replaced or newly created. synced
// is the previous version, or nil.
func (pb *publisher) withReplacement(c *change, e, synced *merkle.Entry) *merkle.Entry {
	recorded := pb.catalog.CurrentDisk(c.path)
	sameID := recorded.Inode == c.disk.Inode
	unwritten := sameID && c.keepBlocks
	same := recorded.Kind == merkle.File && (unwritten || pb.folder.Same(recorded, c.path, c.disk).Or(sameID))
	return pb.withCreation(c, reconcile.MarkReplaced(e, synced, !same, pb.catalog.Horizon()), synced, !same)
}
