package replica

import (
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/internal/files/samefile"
	"resonate/merkle"
	"resonate/replica/internal/core/disk/metadata"
	"resonate/watcher"
)

// This file follows the inodes that leave their paths: see package renames.

// noteMissing notes that a recorded path is gone. Its inode may turn up elsewhere.
func (r *Replica) noteMissing(path string) {
	rec := r.catalog.Record(path)
	r.origins.Emptied(rec.Inode, path)
	r.metadata.Left(path, time.Now())
	if r.paths.count(shelvedName) > 0 {
		r.shelf.Reserve(path, time.Now().Add(metadata.SaveTime))
	}
	// The first scan goes by ctimes, which the move of a directory leaves as they are.
	if r.catalog.Scanned() && r.evidence.MostAt(path) >= watcher.Content && rec.Kind == merkle.File {
		rec.CTime = written
	}
}

// noteReplaced notes that a recorded file or symlink is no longer at its path. It may turn up elsewhere.
func (r *Replica) noteReplaced(path string, recorded index.Disk) {
	if recorded.Kind == merkle.File || recorded.Kind == merkle.Symlink {
		r.origins.Replaced(recorded.Inode, path)
		r.metadata.Left(path, time.Now())
	}
}

// savedOver reports whether the last event of a known path is that a program gave its name to a file, as editors do.
// The recorded file had left by then, so no later event can show where it went. This spares a save the wait for more
// events. The event must not be that of this node's own swap, of which a coarse clock keeps no note.
func (r *Replica) savedOver(path string, b watcher.Batch) bool {
	return r.replacedByProgram(path, b) && !r.tick.IsCoarse()
}

// replacedByProgram reports whether the last event of a known path gave its name to a file that this node does not
// remember putting there.
func (r *Replica) replacedByProgram(path string, b watcher.Batch) bool {
	return b.Created(path) && r.catalog.Record(path) != nil && !r.ownWrites.Remembers(path)
}

// detectMove finds out whether a new path was moved from a missing one. A new file may reuse the inode of a removed
// one, even with the same size and date.
func (r *Replica) detectMove(path string, info beneath.Info) {
	from, ok := r.origins.Of(info.Inode)
	if !ok || !r.foundGone(from) || r.catalog.CurrentDisk(from).Kind != folder.KindOf(info.Kind) {
		return
	}
	eventless := r.at(from).change.early || r.at(from).change.withTree
	if d := r.catalog.CurrentDisk(from); eventless && d.Kind == merkle.File && d.CTime != info.CTime && !isEdited(d, info) {
		r.doubtContent(from) // no event tells whether it was only renamed
	}
	same, read := r.isMovedFile(from, path, info)
	if !same || r.catalog.Clash(path) != "" {
		r.origins.Forget(info.Inode)
		return
	}
	if info.Kind == beneath.Dir {
		r.noteRenamedDir(from, path)
	}
	if info.Kind == beneath.Dir && r.o.Mode == Both {
		r.selection.RenamedHere(from, path)
	}
	if rec := r.catalog.Record(from); read && rec != nil && rec.Kind != merkle.Dir && rec.Inode == info.Inode {
		rec.CTime = info.CTime // to which the rename has set it
	}
	r.movedTo(path, info)
}

// isMovedFile reports whether info, found at path, is the file that went missing at from. read says that its content is
// known to be the same. Otherwise the file is read after the move is announced.
func (r *Replica) isMovedFile(from, path string, info beneath.Info) (same, read bool) {
	d, e := r.catalog.CurrentDisk(from), r.tree.Get(from)
	match := r.folder.Same(d, path, folder.DiskOf(info))
	switch {
	case match == samefile.No || !e.Live():
		return false, false
	case d.Kind == merkle.Dir:
		return true, false // movable looks at its entries
	case d.Kind == merkle.Symlink:
		target, err := r.root.Readlink(path)
		return err == nil && target == e.Target, true
	case match == samefile.Yes && d.CTime > 0: // and it has had no write event
		return true, true
	case info.Size <= readBytes:
		content, _, err := r.folder.ContentOf(path, nil)
		return err == nil && content == e.Content, true
	}
	return match.Or(r.evidence.MostAt(path) < watcher.Content), false
}
