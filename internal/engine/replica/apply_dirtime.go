package replica

import (
	"cmp"
	"slices"
	"time"

	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A directory is announced with its mtime, which this node sets when the contents have arrived, and again after it has
// swapped an edited or downloaded file in. A later change of its names, by a peer or here, moves the mtime forward for
// good: programs go by it to know when to list the directory again. The announced mtime is then forgotten.

// noteDirMTime notes a directory's mtime as a peer has it.
func (ap *applier) noteDirMTime(dir string, mtime int64) {
	if rec := ap.catalog.EnsureRecord(dir); rec.DirMTime() != mtime {
		rec.SetDirMTime(mtime)
		ap.markChanged(dir)
	}
	ap.paths.mark(dir, mtimeDue)
}

// forgetDirMTime lets a directory keep the mtime that the disk gives it.
func (ap *applier) forgetDirMTime(dir string) {
	if rec := ap.catalog.Record(dir); rec != nil && rec.DirMTime() != 0 {
		rec.SetDirMTime(0)
		ap.markChanged(dir)
	}
}

// restoreDirMTime makes a directory get its announced mtime again, if it has one, when nothing is in flight.
func (ap *applier) restoreDirMTime(dir string) {
	if rec := ap.catalog.Record(dir); rec != nil && rec.DirMTime() != 0 {
		ap.paths.mark(dir, mtimeDue)
	}
}

// isArriving reports whether a directory has an announced mtime, and may still lack names that it had at that time:
// this node's tree has not been equal to a peer's since.
func (ap *applier) isArriving(dir string) bool {
	rec, e := ap.catalog.Record(dir), ap.tree.Get(dir)
	return rec != nil && rec.DirMTime() != 0 && e != nil && !ap.catalog.Seen().Covers(e.Version.Vector)
}

// noteApplied keeps or moves the mtime of a directory in which e has taken the place of before, which may be nil.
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

// isLaterFile reports whether the new file e was written after its arriving directory was announced. A large first sync
// can take hours, and the trees of a one-way folder may never be equal.
func (ap *applier) isLaterFile(in *incoming, e *merkle.Entry) bool {
	dir, written := dirOf(in.path), time.Unix(0, e.MTime)
	published := time.UnixMicro(int64(ap.tree.Get(dir).Version.Stamp))
	return e.MTime > ap.catalog.Record(dir).DirMTime() && written.After(published) && written.Before(in.receivedAt.Add(time.Minute)) &&
		slices.ContainsFunc(in.from, func(p *peer) bool { return written.After(p.Since) })
}

// noteNameChanged notes that a peer has added, removed or renamed path. A file that is not downloaded changes nothing
// on this disk, so a lazy node sets the time itself.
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

func (ap *applier) applyDirMTime(dir string) {
	rec := ap.catalog.Record(dir)
	if rec == nil || rec.DirMTime() == 0 || rec.Disk().Kind != merkle.Dir {
		return
	}
	info, err := ap.root.Lstat(dir)
	// a directory with another inode must be scanned first
	if err == nil && info.Kind == safefs.Dir && info.MTime != rec.DirMTime() && info.Inode == rec.Inode {
		ap.setDirMTime(dir, rec.DirMTime())
	}
}

func (ap *applier) setDirMTime(dir string, mtime int64) {
	if err := ap.root.SetMTime("apply.hint", dir, mtime); err != nil { // a hint: no content depends on it
		ap.log.Debug("cannot set a directory's modification time", "path", dir, "cause", err)
	}
}
