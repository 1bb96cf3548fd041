package replica

import (
	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/replica/internal/core/disk/evidence"
	"resonate/replica/internal/core/safety/reread"
	"resonate/replica/internal/core/state/catalog"
	"resonate/transfer"
	"resonate/watcher"
	"time"
)

// This file gathers the evidence on whether a file has changed, and keeps the ctimes in the records true.

// verdict compares a stat with what was recorded or found earlier. e has what the caller knows of the file.
func (r *Replica) verdict(was index.Disk, now beneath.Info, e evidence.Evidence) evidence.Verdict {
	return evidence.Compare(was, now, r.completeEvidence(e))
}

// completeEvidence adds to e what holds for all files.
func (r *Replica) completeEvidence(e evidence.Evidence) evidence.Evidence {
	e.Tick, e.Now, e.KeepOwner, e.XattrsSince = r.tick, time.Now().UnixNano(), r.o.KeepOwner, r.metadata.XattrsSince()
	e.Event = e.Event || r.interrupted && !r.catalog.Scanned() // the last run may have left an event unhandled
	return e
}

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

// doubtContent makes the next scan read a file whose times hide a change.
func (r *Replica) doubtContent(path string) { r.catalog.EnsureRecord(path).Doubt(catalog.Written) }

// knownAt returns the file at a path if its record surely describes the synced content, or nil.
func (r *Replica) knownAt(path string) *transfer.KnownFile {
	rec, e := r.catalog.Record(path), r.tree.Get(path)
	if rec == nil || rec.Suspect || rec.Ignored || rec.Behind || !e.Live() || e.Kind != merkle.File {
		return nil
	}
	if r.at(path).is(openForWriting) || r.reread.Has(path, reread.Any) || r.tick.IsCoarse() || r.tick.ReadInTick(rec.Disk()) {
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
	if h := r.at(c.path).hashing; c.judged && h != nil && folder.SameDisk(c.disk, h.info) { // as after a new hard link
		r.paths.mark(c.path, approved)
	}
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

// noteOwnCtime notes that this node has renamed a file to path, or changed its mode. had is the stat from before: only
// the ctime differs, and on some disks the ID.
func (r *Replica) noteOwnCtime(path string, had beneath.Info) {
	r.noteNewID(path)
	rec := r.catalog.Record(path)
	if rec == nil || rec.Kind == merkle.Dir || rec.CTime != had.CTime {
		return
	}
	if info, err := r.root.Lstat(path); err == nil && !folder.ChangedSince(r.folder.AfterMove(folder.DiskOf(had), info), info) {
		rec.CTime = info.CTime
		r.catalog.MarkDirty(path)
		r.catalog.CommitLater()
	}
}

// noteNewID records the ID that a file or directory has got when this node moved it to path.
func (r *Replica) noteNewID(path string) {
	rec := r.catalog.Record(path)
	if rec == nil || !r.folder.Volume.Positional {
		return
	}
	if info, err := r.root.Lstat(path); err == nil {
		rec.Inode = r.folder.AfterMove(rec.Disk(), info).Inode
		r.markChanged(path)
	}
}
