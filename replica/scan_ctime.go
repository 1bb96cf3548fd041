package replica

import (
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/replica/internal/catalog"
	"resonate/replica/internal/evidence"
	"resonate/transfer"
	"resonate/watcher"
)

// This file decides whether the content or the attributes of a file with another ctime have to be read again: see
// package evidence.

// noteUnknownName notes when an event may be about another name of a known file.
func (r *Replica) noteUnknownName(path string, info beneath.Info, gone bool) {
	if rec := r.catalog.Record(path); rec != nil && rec.Kind != 0 && rec.Inode == info.Inode {
		return
	}
	h, c := r.at(path).hashing, r.at(path).change
	if r.evidence.MostAt(path) == watcher.Shared || gone && (h != nil && h.info.Links > 1 || c != nil && c.links > 1) {
		r.evidence.UnknownName()
	}
}

// written replaces the ctime of a file that has had a write event and was not read since.
const written = -1

// doubtContent makes the next scan read a file whose times hide a change.
func (r *Replica) doubtContent(path string) { r.catalog.EnsureRecord(path).CTime = written }

// inodeChanged reports whether a file's content or metadata changed since it was recorded. It ignores directories. A
// file that was last read in the tick in which it changed may have changed again after the daemon ended.
func (r *Replica) inodeChanged(rec *catalog.Record, info beneath.Info) bool {
	if evidence.TouchedSince(rec.Disk(), info) {
		return true
	}
	if rec.CTime == 0 {
		rec.CTime = info.CTime
	}
	return !r.catalog.Scanned() && r.tick.MayHideWrite(rec.Disk())
}

// unwritten reports whether a file still holds its recorded content, as far as that is known without reading it. It
// updates disk, which begins as the record.
func (r *Replica) unwritten(path string, info beneath.Info, scan bool, disk *index.Disk) bool {
	rec := r.catalog.Record(path)
	if rec == nil || rec.Kind != merkle.File || rec.Inode != info.Inode || rec.Size != info.Size || rec.MTime != info.MTime {
		return false
	}
	moved := r.inodeChanged(rec, info) || !r.evidence.InUse() && !r.at(path).rereadAt.IsZero()
	// the time of reading stays: a write event may still be on its way
	disk.CTime = info.CTime
	// a running or finished read is not recorded yet
	if c := r.at(path).change; r.at(path).hashing != nil || c != nil && !c.keepBlocks {
		return false
	}
	switch r.evidence.MostAt(path) {
	case watcher.Attributes:
		return r.evidence.Covers(rec.CTime) || !moved && !r.tick.ReadInTick(rec.Disk())
	case watcher.Content, watcher.Shared: // perhaps in the tick of the clock in which it was read
		return !moved && (scan || !r.evidence.InUse() || !r.tick.ReadInTick(rec.Disk()))
	}
	return !moved && (scan || !r.tick.Racy(rec.Disk()))
}

// knownAt returns the file at a path if its record surely describes the synced content, or nil.
func (r *Replica) knownAt(path string) *transfer.KnownFile {
	rec, e := r.catalog.Record(path), r.tree.Get(path)
	if rec == nil || rec.Suspect || rec.Ignored || rec.Behind || !e.Live() || e.Kind != merkle.File {
		return nil
	}
	if r.at(path).is(openForWriting) || r.at(path).is(inDoubt) || r.reread.Has(path) || r.tick.IsCoarse() || r.tick.ReadInTick(rec.Disk()) {
		return nil // it may have been written to since it was read
	}
	return &transfer.KnownFile{Disk: rec.Disk(), Content: e.Content}
}

// rescanStale rescans the path of a stale change. If the change kept the content, an event reports any write since.
func (r *Replica) rescanStale(c *change) {
	if c.keepBlocks {
		defer r.evidence.UseOwn()()
	}
	r.scanPath(c.path, false)
}

// linkedTo notes that a file was put in place as a hard link. That has changed the ctime of all its names.
func (r *Replica) linkedTo(e *merkle.Entry, disk index.Disk) {
	for q := range r.links.Synced[e.Link] {
		if rec := r.catalog.Record(q); rec != nil && rec.Kind == merkle.File && rec.Inode == disk.Inode {
			rec.CTime, rec.Checked = disk.CTime, disk.Checked
			r.markChanged(q)
		}
	}
}

// noteMissing notes that a recorded path is gone. Its inode may turn up elsewhere.
func (r *Replica) noteMissing(path string) {
	rec := r.catalog.Record(path)
	r.origins.Emptied(rec.Inode, path)
	if r.evidence.MostAt(path) >= watcher.Content && rec.Kind == merkle.File {
		rec.CTime = written
	}
}

// noteReplaced notes that a recorded file or symlink is no longer at its path. It may turn up elsewhere.
func (r *Replica) noteReplaced(path string, recorded index.Disk) {
	if recorded.Kind == merkle.File || recorded.Kind == merkle.Symlink {
		r.origins.Replaced(recorded.Inode, path)
	}
}

// savedOver reports whether the last event of a known path is that a program gave its name to a file, as editors do.
// The recorded file had left by then, so no later event can show where it went. This spares a save the wait for more
// events. The event must not be that of this node's own swap, of which a coarse clock keeps no note.
func (r *Replica) savedOver(path string, b watcher.Batch) bool {
	return b.Created(path) && r.catalog.Record(path) != nil && !r.tick.IsCoarse() && !r.ownWrites.Remembers(path)
}

// detectMove finds out whether a new path was moved from a missing one. A new file may reuse the inode of a removed
// one, even with the same size and date.
func (r *Replica) detectMove(path string, info beneath.Info) {
	from, ok := r.origins.Of(info.Inode)
	if !ok || !r.foundGone(from) || r.catalog.CurrentDisk(from).Kind != folder.KindOf(info.Kind) {
		return
	}
	same, read := r.isMovedFile(from, path, info)
	if !same {
		r.origins.Forget(info.Inode)
		return
	}
	r.movedTo(path, info)
	if rec := r.catalog.Record(path); read && rec != nil && rec.Kind != merkle.Dir && rec.Inode == info.Inode {
		rec.CTime = info.CTime // to which the rename has set it
	}
}

// isMovedFile reports whether info, found at path, is the file that went missing at from. read says that its content is
// known to be the same. Otherwise the file is read after the move is announced.
func (r *Replica) isMovedFile(from, path string, info beneath.Info) (same, read bool) {
	d, e := r.catalog.CurrentDisk(from), r.tree.Get(from)
	since := recordedSince(d)
	born, err := r.root.Born(path)
	switch {
	case err != nil || !e.Live():
		return false, false
	case d.Kind == merkle.Dir:
		return born <= since, false
	case d.Kind == merkle.Symlink:
		target, err := r.root.Readlink(path)
		return err == nil && target == e.Target, true
	case born > 0 && born < since && d.CTime > 0:
		return true, true
	case info.Size <= readBytes:
		content, _, err := r.folder.ContentOf(path, nil)
		return err == nil && content == e.Content, true
	}
	return born > 0 && born < since || born == 0 && r.evidence.MostAt(path) < watcher.Content, false
}

// recordedSince returns a time, in nanoseconds, at which the file of a record existed.
func recordedSince(d index.Disk) int64 {
	if d.CTime > 0 {
		return d.CTime
	}
	return d.Checked - int64(evidence.Racy)
}

// noteOwnCtime notes that this node has renamed a file to path, or changed its mode. had is the stat from before: only
// the ctime differs.
func (r *Replica) noteOwnCtime(path string, had beneath.Info) {
	rec := r.catalog.Record(path)
	if rec == nil || rec.Kind == merkle.Dir || rec.CTime != had.CTime {
		return
	}
	if info, err := r.root.Lstat(path); err == nil && info.Inode == had.Inode && info.Size == had.Size && info.MTime == had.MTime {
		rec.CTime = info.CTime
		r.catalog.MarkDirty(path)
		r.catalog.CommitLater()
	}
}

// attributesStale reports whether the attributes of an otherwise unchanged file may have changed since they were read.
// A change in the same clock tick counts after an event, on a coarse clock, and in the first scan after a kill.
func (r *Replica) attributesStale(d index.Disk, info beneath.Info, event bool) bool {
	var slack time.Duration
	if event || r.tick.IsCoarse() || r.interrupted && !r.catalog.Scanned() {
		slack = max(evidence.Racy, time.Duration(r.tick))
	}
	return evidence.AttributesStale(d, info, slack, r.o.KeepOwner)
}

// lookedAfter returns when the attributes count as read, for a file that was put in place since then. If the put was
// quick, that is in the clock tick of the file's ctime. A user may have changed them since.
func lookedAfter(then time.Time) int64 {
	return min(time.Now().UnixNano(), then.Add(evidence.Racy/2).UnixNano())
}

// attributesDiffer reports whether an otherwise unchanged path has other attributes than its record. It updates attrs
// and disk, which begin as the synced and the recorded values. Attributes that this user may not read count as
// unchanged.
func (r *Replica) attributesDiffer(path string, info beneath.Info, event bool, attrs *merkle.Attributes, disk *index.Disk) bool {
	if !r.attributesStale(*disk, info, event) {
		return false
	}
	a, err := r.folder.AttributesAt(path)
	if err != nil {
		r.log.Debug("attributes cannot be read", "path", path, "cause", err)
		// an entry without an owner would match any owner
		attrs.Owner, disk.Owner = r.folder.OwnerName(info), r.folder.OwnerOnDisk(info)
		if mine := r.tree.Get(path); mine.Live() && mine.Kind == attrs.Kind {
			attrs.Xattrs, attrs.Owner = mine.Xattrs, mine.Owner
			*disk = folder.WithAttributes(*disk, r.catalog.CurrentDisk(path))
		}
		return false
	}
	before := *disk
	r.reportLargeXattrs(path, a.Over)
	a.On(disk)
	attrs.Xattrs, attrs.Owner = a.Xattrs, a.Name
	return disk.XattrHash != before.XattrHash || disk.Owner != before.Owner
}

// noteScanned notes that path was found as recorded. It saves the record after a scan, or the next start would read the
// attributes again. It also saves a file's new ctime, or the next start would read the content again.
func (r *Replica) noteScanned(path string, disk index.Disk, scan bool) {
	rec := r.catalog.Record(path)
	if rec == nil || rec.Looked == disk.Looked && rec.CTime == disk.CTime {
		return
	}
	write := scan || rec.CTime != disk.CTime && rec.Kind != merkle.Dir
	rec.Looked, rec.CTime = disk.Looked, disk.CTime
	if write {
		r.catalog.MarkDirty(path)
		r.catalog.CommitLater()
	}
}

// attributesAsRecorded reports whether the attributes at path are as recorded, mode and times aside.
func (r *Replica) attributesAsRecorded(path string, info beneath.Info) bool {
	disk := r.catalog.CurrentDisk(path)
	var attrs merkle.Attributes
	return disk.Kind == 0 || !r.attributesDiffer(path, info, false, &attrs, &disk)
}

// completeChange adds to a local change the synced attributes that this disk cannot store.
func (r *Replica) completeChange(c *change) { c.attrs = r.metadata.Complete(c.path, c.attrs, &c.disk) }

// dirAttributes returns the attributes with which an implied directory is published.
func (r *Replica) dirAttributes(dir string, disk *index.Disk) *merkle.Attributes {
	attrs := &merkle.Attributes{Kind: merkle.Dir, Mode: disk.Mode, Owner: r.folder.OwnOwner()}
	info, err := r.root.Lstat(dir)
	if err != nil || info.Kind != beneath.Dir {
		return attrs
	}
	if a, err := r.folder.AttributesAt(dir); err == nil {
		a.On(disk)
		attrs.Xattrs, attrs.Owner = a.Xattrs, a.Name
	}
	return attrs
}
