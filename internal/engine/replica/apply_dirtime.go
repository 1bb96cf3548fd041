package replica

import (
	"cmp"
	"slices"
	"time"

	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A new directory should get the mtime that it has on its sender, but creating its files changes that time. So this
// node stores the announced mtime in the record, and sets it when the contents have arrived. It sets it again after it
// has swapped in an edited or downloaded file, since no name has changed then.
//
// When a peer or a user later adds, removes or replaces a name, the announced mtime is forgotten. The directory's mtime
// must then move forward, because programs use it to decide when to list the directory again.

// noteDirMTime stores the mtime that a peer has announced for dir, and schedules it to be set.
func (ap *applier) noteDirMTime(dir string, mtime int64) {
	if rec := ap.catalog.EnsureRecord(dir); rec.DirMTime() != mtime {
		rec.SetDirMTime(mtime)
		ap.markChanged(dir)
	}
	ap.paths.mark(dir, mtimeDue)
}

// forgetDirMTime drops the announced mtime of dir, which then keeps the mtime that the file system gives it.
func (ap *applier) forgetDirMTime(dir string) {
	if rec := ap.catalog.Record(dir); rec != nil && rec.DirMTime() != 0 {
		rec.SetDirMTime(0)
		ap.markChanged(dir)
	}
}

// restoreDirMTime schedules the mtime that a peer has announced for dir, if any, to be set on disk again.
func (ap *applier) restoreDirMTime(dir string) {
	if rec := ap.catalog.Record(dir); rec != nil && rec.DirMTime() != 0 {
		ap.paths.mark(dir, mtimeDue)
	}
}

// isArriving reports whether dir has an announced mtime, and its original contents may still be arriving. That is so
// until this node is known to have seen all changes up to the directory's version.
func (ap *applier) isArriving(dir string) bool {
	rec, e := ap.catalog.Record(dir), ap.tree.Get(dir)
	return rec != nil && rec.DirMTime() != 0 && e != nil && !ap.catalog.Seen().Covers(e.Version.Vector)
}

// noteApplied updates the mtime of the parent directory after e has replaced before, which may be nil. An edit, or a
// file of the directory's original contents, keeps the announced mtime. Any other change of a name moves the mtime
// forward.
func (ap *applier) noteApplied(in *incoming, before, e *merkle.Entry) {
	dir := dirOf(in.path)
	switch {
	case in.own || !changesName(before, e):
		ap.restoreDirMTime(dir)
	case !before.Live() && ap.isArriving(dir) && !ap.isLaterFile(in, e):
		ap.restoreDirMTime(dir)
	default:
		ap.noteNameChanged(in.path)
	}
}

// changesName reports whether e adds or removes a name, or gives it to another file.
func changesName(before, e *merkle.Entry) bool {
	if !before.Live() || !e.Live() {
		return before.Live() != e.Live()
	}
	return before.Kind != e.Kind || before.Target != e.Target || e.Kind == merkle.File && !reconcile.EditsInPlace(before, e)
}

// isLaterFile reports whether the new file e was written after its directory was announced, and so is not part of the
// original contents. isArriving alone cannot tell: a large first sync can take hours, and the trees of a one-way folder
// may never become equal.
func (ap *applier) isLaterFile(in *incoming, e *merkle.Entry) bool {
	dir, written := dirOf(in.path), time.Unix(0, e.MTime)
	published := time.UnixMicro(int64(ap.tree.Get(dir).Version.Stamp))
	return e.MTime > ap.catalog.Record(dir).DirMTime() && written.After(published) && written.Before(in.receivedAt.Add(time.Minute)) &&
		slices.ContainsFunc(in.from, func(p *peer) bool { return written.After(p.Since) })
}

// noteNameChanged lets the mtime of the parent directory move forward, after a peer has added, removed or renamed path.
// A file that is not downloaded changes nothing on this disk, so a lazy node sets the time itself.
func (ap *applier) noteNameChanged(path string) {
	dir := dirOf(path)
	ap.forgetDirMTime(dir)
	if ap.o.Lazy && ap.catalog.LastDisk(path).Kind == 0 && !ap.catalog.Skips(path, false) {
		ap.setDirMTime(cmp.Or(dir, "."), time.Now().UnixNano())
	}
}

// noteLocalName forgets the announced mtime of a directory if the local change c adds, removes or replaces a name.
func (ap *applier) noteLocalName(c *change) {
	if c.attrs == nil || c.disk.Inode != ap.catalog.LastDisk(c.path).Inode {
		ap.forgetDirMTime(dirOf(c.path))
	}
}

// applyDirMTime gives dir on disk the mtime that a peer has announced for it, if the two differ.
func (ap *applier) applyDirMTime(dir string) {
	rec := ap.catalog.Record(dir)
	if rec == nil || rec.DirMTime() == 0 || rec.Disk().Kind != merkle.Dir {
		return
	}
	info, err := ap.root.Lstat(dir)
	// If the inode differs, a user has replaced the directory, and it must be scanned first.
	if err == nil && info.Kind == safefs.Dir && info.MTime != rec.DirMTime() && info.Inode == rec.Inode {
		ap.setDirMTime(dir, rec.DirMTime())
	}
}

func (ap *applier) setDirMTime(dir string, mtime int64) {
	if err := ap.root.SetMTime("apply.hint", dir, mtime); err != nil { // no content depends on the time
		ap.log.Debug("cannot set a directory's modification time", "path", dir, "cause", err)
	}
}
