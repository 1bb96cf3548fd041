package replica

import (
	"cmp"
	"slices"
	"time"

	"resonate/beneath"
	"resonate/merkle"
	"resonate/reconcile"
)

// A directory is announced with its mtime, which this node sets when the contents have arrived, and again after it has
// swapped an edited or downloaded file in. A later change of its names, by a peer or here, moves the mtime forward for
// good: programs go by it to know when to list the directory again. The announced mtime is then forgotten.

// noteDirMTime notes a directory's mtime as a peer has it.
func (r *Replica) noteDirMTime(dir string, mtime int64) {
	if rec := r.catalog.EnsureRecord(dir); rec.DirMTime() != mtime {
		rec.SetDirMTime(mtime)
		r.markChanged(dir)
	}
	r.paths.mark(dir, mtimeDue)
}

// forgetDirMTime lets a directory keep the mtime that the disk gives it.
func (r *Replica) forgetDirMTime(dir string) {
	if rec := r.catalog.Record(dir); rec != nil && rec.DirMTime() != 0 {
		rec.SetDirMTime(0)
		r.markChanged(dir)
	}
}

// restoreDirMTime makes a directory get its announced mtime again, if it has one, when nothing is in flight.
func (r *Replica) restoreDirMTime(dir string) {
	if rec := r.catalog.Record(dir); rec != nil && rec.DirMTime() != 0 {
		r.paths.mark(dir, mtimeDue)
	}
}

// isArriving reports whether a directory has an announced mtime, and may still lack names that it had at that time:
// this node's tree has not been equal to a peer's since.
func (r *Replica) isArriving(dir string) bool {
	rec, e := r.catalog.Record(dir), r.tree.Get(dir)
	return rec != nil && rec.DirMTime() != 0 && e != nil && !r.catalog.Seen().Covers(e.Version.Vector)
}

// noteApplied keeps or moves the mtime of a directory in which e has taken the place of before, which may be nil.
func (r *Replica) noteApplied(in *incoming, before, e *merkle.Entry) {
	dir := dirOf(in.path)
	switch {
	case in.own || !changesName(before, e):
		r.restoreDirMTime(dir)
	case !before.Live() && r.isArriving(dir) && !r.isLaterFile(in, e):
		r.restoreDirMTime(dir)
	default:
		r.noteNameChanged(in.path)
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
func (r *Replica) isLaterFile(in *incoming, e *merkle.Entry) bool {
	dir, written := dirOf(in.path), time.Unix(0, e.MTime)
	published := time.UnixMicro(int64(r.tree.Get(dir).Version.Stamp))
	return e.MTime > r.catalog.Record(dir).DirMTime() && written.After(published) && written.Before(in.came.Add(time.Minute)) &&
		slices.ContainsFunc(in.from, func(p *peer) bool { return written.After(p.Since) })
}

// noteNameChanged notes that a peer has added, removed or renamed path. A file that is not downloaded changes nothing
// on this disk, so a lazy node sets the time itself.
func (r *Replica) noteNameChanged(path string) {
	dir := dirOf(path)
	r.forgetDirMTime(dir)
	if r.o.Lazy && r.catalog.LastDisk(path).Kind == 0 && !r.catalog.Skips(path, false) {
		r.setDirMTime(cmp.Or(dir, "."), time.Now().UnixNano())
	}
}

// noteLocalName forgets the announced mtime of a directory if the local change c adds, removes or replaces a name.
func (r *Replica) noteLocalName(c *change) {
	if c.attrs == nil || c.disk.Inode != r.catalog.LastDisk(c.path).Inode {
		r.forgetDirMTime(dirOf(c.path))
	}
}

func (r *Replica) applyDirMTime(dir string) {
	rec := r.catalog.Record(dir)
	if rec == nil || rec.DirMTime() == 0 || rec.Disk().Kind != merkle.Dir {
		return
	}
	info, err := r.root.Lstat(dir)
	// a directory with another inode must be scanned first
	if err == nil && info.Kind == beneath.Dir && info.MTime != rec.DirMTime() && info.Inode == rec.Inode {
		r.setDirMTime(dir, rec.DirMTime())
	}
}

func (r *Replica) setDirMTime(dir string, mtime int64) {
	if err := r.root.SetMTime("apply.hint", dir, mtime); err != nil { // a hint: no content depends on it
		r.log.Debug("cannot set a directory's modification time", "path", dir, "cause", err)
	}
}
