package replica

import (
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/fsclock"
	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file records a file that the node itself has put in place or renamed (apply.go), so that the resulting event
// finds no change. The race is that a program can write to the file just afterwards, in the same tick of the file
// system's clock, and leave its times unchanged. A file whose times may hide a write is therefore read again: see
// package fsclock.

// noteOwnWrite makes the watcher skip the events of the file d, which the node is about to put at path. It does not on
// a coarse clock if the file's mtime is in the current tick, because a user's write would then look the same.
func (ap *applier) noteOwnWrite(path string, d index.Disk) {
	if ap.tick.IsCoarse() {
		d.CTime = 0 // a coarse ctime cannot tell this write from a user's
	}
	if now := time.Now().UnixNano(); !ap.tick.IsCoarse() || !ap.tick.Within(now, d.MTime) {
		ap.ownWrites.Add(path, d, ap.tick.Within(now, d.CTime))
	}
}

// lookedAfter returns the time at which a file's attributes count as read, if putting it in place began at then. It is
// at most half of changecheck.Racy later, because a user may have changed the attributes while a slow swap was still
// running.
func lookedAfter(then time.Time) int64 {
	return min(time.Now().UnixNano(), then.Add(changecheck.Racy/2).UnixNano())
}

// recordPlaced updates disk, the record of a temporary file, from info, its stat after it was put in place.
//
// A program may have written to the file before that stat, and reset its mtime. So the record is marked, and the event
// of such a write causes a read. A large file on a fine clock is exempt: no program rewrites it so quickly, and a
// needless read is slow.
func (ap *applier) recordPlaced(disk *index.Disk, info safefs.Info) {
	*disk = ap.folder.AfterMove(*disk, info)
	if folder.ChangedSince(*disk, info) {
		*disk = catalog.WithRereadReason(*disk, catalog.Written) // a write's event will follow
		return
	}
	disk.CTime = info.CTime
	if !ap.tick.IsCoarse() && info.Size >= longFile {
		disk.Checked = info.CTime + int64(fsclock.Coarse) // beyond any fine tick: each run measures another
	} else {
		*disk = catalog.WithRereadReason(*disk, catalog.Unread)
	}
}

// rereadForPatch schedules a read of a file that has just replaced another, if it is large enough to be patched. A
// newly placed file is not trusted to have its recorded content until it is read, and its next version could not be
// built by patching.
func (ap *applier) rereadForPatch(path string, d index.Disk) {
	if d.Size >= historydir.MinDeltaSize && d.Size < longFile && !ap.tick.IsCoarse() && !ap.o.Lazy {
		ap.reread.AfterTick(path, time.Now().Add(time.Duration(ap.tick)))
		ap.loop.WakeIn(time.Duration(ap.tick))
	}
}

// rereadStaged schedules a read of a file that has just arrived with its new directory, if its mtime is in the current
// tick. Until the directory is watched, a write raises no event, and within that tick it would not change the times.
func (ap *applier) rereadStaged(path string, now time.Time) {
	if d := ap.catalog.CurrentDisk(path); d.Kind == merkle.File && ap.tick.Within(now.UnixNano(), d.MTime) {
		ap.reread.AfterTick(path, now.Add(time.Duration(ap.tick)))
	}
}

// noteOwnCtime updates the ctime in the record of path, after this node has renamed the file or changed its mode. had
// is the stat from before. If the file has also changed in another way, the ctime is not recorded, so a scan finds
// that.
func (ap *applier) noteOwnCtime(path string, had safefs.Info) {
	ap.noteNewID(path)
	rec := ap.catalog.Record(path)
	if rec == nil || rec.Kind == merkle.Dir || rec.CTime != had.CTime {
		return
	}
	if info, err := ap.root.Lstat(path); err == nil && !folder.ChangedSince(ap.folder.AfterMove(folder.DiskOf(had), info), info) {
		rec.CTime = info.CTime
		ap.catalog.MarkDirty(path)
		ap.catalog.CommitLater()
	}
}

// noteNewID records the new inode number of a file or directory that this node has moved to path. Only file systems
// such as FAT, which derive the number from the position, need that.
func (ap *applier) noteNewID(path string) {
	rec := ap.catalog.Record(path)
	if rec == nil || !ap.folder.Volume.Positional {
		return
	}
	if info, err := ap.root.Lstat(path); err == nil {
		rec.Inode = ap.folder.AfterMove(rec.Disk(), info).Inode
		ap.markChanged(path)
	}
}

// spareBlocks returns the block list of the large file that p is about to move to the history, where it can be patched
// into a later version, which saves writing a whole file. It returns nil unless the file certainly has the recorded
// content.
func (ap *applier) spareBlocks(p *placer.Put) merkle.BlockList {
	path := p.Path
	if p.Expect.Size < historydir.MinDeltaSize || p.CopyPath != "" || ap.at(path).is(unpublished) || ap.uncertain() {
		return nil
	}
	known := ap.knownAt(path)
	info, err := ap.root.Lstat(path)
	if err != nil || known == nil || !known.Is(info) {
		return nil
	}
	return ap.catalog.BlocksOf(path, known.Content)
}
