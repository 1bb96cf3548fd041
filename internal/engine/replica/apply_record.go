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

// This file records a file that the node itself has put in place or renamed, so that its event finds no change. A file
// whose times may hide a write is read again: see package fsclock.

// noteOwnWrite makes the watcher skip the events of a file that the node puts in place. On a coarse clock it does not
// for a file dated in this tick: a user's write would look the same.
func (ap *applier) noteOwnWrite(path string, d index.Disk) {
	if ap.tick.IsCoarse() {
		d.CTime = 0 // it proves nothing
	}
	if now := time.Now().UnixNano(); !ap.tick.IsCoarse() || !ap.tick.Within(now, d.MTime) {
		ap.ownWrites.Add(path, d, ap.tick.Within(now, d.CTime))
	}
}

// lookedAfter returns when the attributes count as read, for a file that was put in place since then. If the put was
// quick, that is in the clock tick of the file's ctime. A user may have changed them since.
func lookedAfter(then time.Time) int64 {
	return min(time.Now().UnixNano(), then.Add(changecheck.Racy/2).UnixNano())
}

// recordPlaced updates disk, the record of a temporary file, from info, its stat after it was put in place. A program
// may have written to it before that stat and reset its mtime, so the record makes the write's event cause a read. A
// large file is exempt: no program does that so quickly, and a needless read is slow.
func (ap *applier) recordPlaced(disk *index.Disk, info safefs.Info) {
	*disk = ap.folder.AfterMove(*disk, info)
	if folder.ChangedSince(*disk, info) {
		*disk = catalog.WithRereadReason(*disk, catalog.Written) // the event is on its way
		return
	}
	disk.CTime = info.CTime
	if !ap.tick.IsCoarse() && info.Size >= longFile {
		disk.Checked = info.CTime + int64(fsclock.Coarse) // beyond any fine tick: each run measures another
	} else {
		*disk = catalog.WithRereadReason(*disk, catalog.Unread)
	}
}

// rereadForPatch schedules a read of a file that has replaced another, if only the reread mark of recordPlaced would
// keep its next version from being a patch.
func (ap *applier) rereadForPatch(path string, d index.Disk) {
	if d.Size >= historydir.MinDeltaSize && d.Size < longFile && !ap.tick.IsCoarse() && !ap.o.Lazy {
		ap.reread.AfterTick(path, time.Now().Add(time.Duration(ap.tick)))
		ap.loop.WakeIn(time.Duration(ap.tick))
	}
}

// rereadStaged schedules a read of a file that has just come with its directory, if it is dated in this tick. Until
// the directory is watched, a write raises no event, and would leave the times as they are.
func (ap *applier) rereadStaged(path string, now time.Time) {
	if d := ap.catalog.CurrentDisk(path); d.Kind == merkle.File && ap.tick.Within(now.UnixNano(), d.MTime) {
		ap.reread.AfterTick(path, now.Add(time.Duration(ap.tick)))
	}
}

// noteOwnCtime notes that this node has renamed a file to path, or changed its mode. had is the stat from before: only
// the ctime differs, and on some disks the ID.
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

// noteNewID records the ID that a file or directory has got when this node moved it to path.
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

// spareBlocks returns the blocks of a large file that is about to go to the history, if its record vouches for them.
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
