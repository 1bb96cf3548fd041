package replica

import (
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/replica/internal/catalog"
	"resonate/transfer"
	"resonate/watcher"
)

// Equal inode, size and mtime do not mean equal content. All three survive an archive with fixed dates unpacked over an
// older one, a copy with its times, and a program that puts the date back. No program can put back the ctime, but each
// chmod, rename and link changes it too. While the daemon runs, events tell these apart: without a write event there
// was no write. After a start, and where events are lost or unavailable, the file is read again.

// A vouching is what events tell of files that were not written to.
type vouching struct {
	told     func(path string) watcher.Change // while a batch or a listing is taken in; nil: nothing is known
	unseen   map[string]bool                  // directories to be scanned, below which events may be missing
	doubtful func(path string) bool           // the part of them that the running scan covers
	// when a file may last have been written through an unknown name; zero: never
	fleeting time.Time
	compared time.Time // the value of fleeting when the running full scan began
	read     int       // how many times files were read, for a test
}

// vouch makes told the source of what changed at a path, until end is called.
func (r *Replica) vouch(told func(path string) watcher.Change) (end func()) {
	before := r.vouching.told
	r.vouching.told = told
	return func() { r.vouching.told = before }
}

// vouchForScan is vouch for what a scan has listed. A file without an event counts as unwritten, unless events may be
// missing.
func (r *Replica) vouchForScan() (end func()) {
	return r.vouch(func(path string) watcher.Change {
		if !r.scanned || r.vouching.doubtful != nil && r.vouching.doubtful(path) {
			return watcher.Content
		}
		return watcher.Attributes
	})
}

// vouchForAll is vouch for when this node itself has changed the inode of a file that was as recorded.
func (r *Replica) vouchForAll() (end func()) {
	return r.vouch(func(string) watcher.Change { return watcher.Attributes })
}

// mostAt returns what may have been done to what stands, or stood, at a path.
func (v *vouching) mostAt(path string) watcher.Change {
	if v.told == nil {
		return watcher.Content
	}
	return v.told(path)
}

// doubtBelow notes that a directory is about to be compared because events of it may be missing.
func (r *Replica) doubtBelow(dir string) {
	if r.vouching.unseen == nil {
		r.vouching.unseen = make(map[string]bool)
	}
	r.vouching.unseen[dir] = true
}

// eventsMissing reports whether a scan that makes up for lost events is still to end.
func (v *vouching) eventsMissing(scanning bool) bool {
	return scanning && (len(v.unseen) > 0 || v.doubtful != nil)
}

// scanDoubts makes the scan of dir, which begins now, read the files that may have changed without an event.
func (r *Replica) scanDoubts(dir string) {
	covers := folder.Below(dir)
	var dirs []string
	for d := range r.vouching.unseen {
		if covers(d) {
			dirs = append(dirs, d)
			delete(r.vouching.unseen, d)
		}
	}
	r.vouching.compared = time.Time{}
	if dir == "" {
		r.vouching.compared = r.vouching.fleeting
	}
	r.vouching.doubtful = nil
	if len(dirs) > 0 {
		r.vouching.doubtful = folder.Below(dirs...)
	}
}

// mayBeFleeting notes when an event may be about another name of a known file. That file may then have been written
// without an event of its own. Until the next full scan ends, events vouch for no earlier record.
func (r *Replica) mayBeFleeting(path string, info beneath.Info, gone bool) {
	if rec := r.catalog.Record(path); rec != nil && rec.Kind != 0 && rec.Inode == info.Inode {
		return
	}
	h, c := r.at(path).hashing, r.at(path).change
	if r.vouching.mostAt(path) == watcher.Shared || gone && (h != nil && h.info.Links > 1 || c != nil && c.links > 1) {
		r.vouching.fleeting = time.Now()
	}
}

// comparedAll notes that a scan of the whole folder has ended.
func (r *Replica) comparedAll() {
	if r.vouching.fleeting.Equal(r.vouching.compared) {
		r.vouching.fleeting = time.Time{}
	}
}

// written replaces the ctime of a file that has had a write event and was not read since.
const written = -1

// doubtContent has the next look read a file whose bytes are not those that its times say.
func (r *Replica) doubtContent(path string) { r.catalog.EnsureRecord(path).CTime = written }

// inodeMoved tells whether a file's content or metadata changed since it was recorded. It ignores directories. A file
// that was last read in the tick in which it changed may have changed again after the daemon ended.
func (r *Replica) inodeMoved(rec *catalog.Record, info beneath.Info) bool {
	if touchedSince(rec.Disk(), info) {
		return true
	}
	if rec.CTime == 0 {
		rec.CTime = info.CTime
	}
	read := rec.Kind == merkle.File && rec.Checked >= rec.CTime // and not only put in place
	return !r.scanned && r.tick.IsCoarse() && (read && r.tick.ReadInTick(rec.Disk()) || r.tick.Racy(rec.Disk()))
}

// touchedSince is inodeMoved without changing the record.
func touchedSince(d index.Disk, info beneath.Info) bool {
	return d.Kind != merkle.Dir && d.CTime != info.CTime && (d.CTime != 0 || !leftBefore(d, info))
}

// leftBefore tells whether a record without a ctime, from an earlier release, is younger than the inode's last change.
// The record dates from when the file was read or put in place. A put renames the file, and the record has the time of
// that rename.
func leftBefore(d index.Disk, info beneath.Info) bool {
	after := d.Looked - info.CTime
	return info.CTime <= d.Checked && d.Checked != d.MTime || after >= 0 && after <= int64(racy/2)
}

// unwritten tells whether a file still holds its recorded content, as far as that is known without reading it. It
// updates disk, which begins as the record.
func (r *Replica) unwritten(path string, info beneath.Info, scan bool, disk *index.Disk) bool {
	rec := r.catalog.Record(path)
	if rec == nil || rec.Kind != merkle.File || rec.Inode != info.Inode || rec.Size != info.Size || rec.MTime != info.MTime {
		return false
	}
	moved := r.inodeMoved(rec, info) || r.vouching.told == nil && !r.at(path).rereadAt.IsZero()
	// the time of reading stays: a write event may still be on its way
	disk.CTime = info.CTime
	// what is or was read is not recorded yet
	if c := r.at(path).change; r.at(path).hashing != nil || c != nil && !c.keepBlocks {
		return false
	}
	switch r.vouching.mostAt(path) {
	case watcher.Attributes:
		return rec.CTime > r.vouching.fleeting.UnixNano() || r.vouching.fleeting.IsZero() || !moved && !r.tick.ReadInTick(rec.Disk())
	case watcher.Content, watcher.Shared: // perhaps in the tick of the clock in which it was read
		return !moved && (scan || r.vouching.told == nil || !r.tick.ReadInTick(rec.Disk()))
	}
	return !moved && (scan || !r.tick.Racy(rec.Disk()))
}

// knownAt returns the file at a path if its record is sure to be of the agreed content; else nil.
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

// lookAfter looks again at the path of a change that is stale and will not be published. If the change kept the
// content, an event reports any write since.
func (r *Replica) lookAfter(c *change) {
	if c.keepBlocks {
		defer r.vouchForAll()()
	}
	r.look(c.path, false)
}

// linkedTo notes that a file was put in place as a hard link. That has changed the ctime of all its names.
func (r *Replica) linkedTo(p *putting, disk index.Disk) {
	if !p.in.linked {
		return
	}
	for q := range r.links.Synced[p.entry.Link] {
		if rec := r.catalog.Record(q); rec != nil && rec.Kind == merkle.File && rec.Inode == disk.Inode {
			rec.CTime, rec.Checked = disk.CTime, disk.Checked
			r.touch(q)
		}
	}
}

// noteMissing notes that a recorded path is gone. Its inode may turn up elsewhere.
func (r *Replica) noteMissing(path string) {
	rec := r.catalog.Record(path)
	r.missingInodes[rec.Inode] = path
	if r.vouching.mostAt(path) >= watcher.Content && rec.Kind == merkle.File {
		rec.CTime = written
	}
}

// detectMove finds out whether a new path was moved from a missing one. A new file may reuse the inode of a removed
// one, even with the same size and date.
func (r *Replica) detectMove(path string, info beneath.Info) {
	from, ok := r.missingInodes[info.Inode]
	if !ok || r.catalog.CurrentDisk(from).Kind != folder.KindOf(info.Kind) {
		return
	}
	same, read := r.isMovedFile(from, path, info)
	if !same {
		delete(r.missingInodes, info.Inode)
		return
	}
	r.movedTo(path, info)
	if rec := r.catalog.Record(path); read && rec != nil && rec.Kind != merkle.Dir && rec.Inode == info.Inode {
		rec.CTime = info.CTime // to which the rename has set it
	}
}

// isMovedFile tells whether info, found at path, is the file that went missing at from. read tells that its content is
// known to be the same. Otherwise the file is read after the move is announced.
func (r *Replica) isMovedFile(from, path string, info beneath.Info) (same, read bool) {
	d, e := r.catalog.CurrentDisk(from), r.tree.Get(from)
	since := d.CTime
	if since <= 0 {
		since = d.Checked - int64(racy)
	}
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
	return born > 0 && born < since || born == 0 && r.vouching.mostAt(path) < watcher.Content, false
}

// touchedHere notes that this node has renamed a file to path, or changed its mode. had is the stat from before: only
// the ctime differs.
func (r *Replica) touchedHere(path string, had beneath.Info) {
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
