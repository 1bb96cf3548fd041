package backupguard

import (
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file detects a backup that is restored while the daemon runs: the folder's generation goes back. Changes that
// events report are then judged like those of a first scan, until the restore tool has been quiet for restoreTime.
//
// The tool may replace some of the user's files before it reaches the generation file. So when a file gets an older
// mtime, all changes that may come from a backup wait for suspectTime.

const (
	suspectTime = 500 * time.Millisecond // how long changes wait after a file has got an older mtime
	restoreTime = 5 * time.Second        // how long a restore counts as going on after its last change
	stallTime   = time.Minute            // how long a restore tool may stall in the middle of a file
)

// live is the state of a Guard about a restore during this run.
type live struct {
	lookedAt       index.Disk // the generation file when it was last read
	suspectUntil   time.Time  // zero: no change waits
	restoringUntil time.Time  // zero: no restore is going on
}

// NoticeRestore reports whether a backup was restored into the folder since the last call, which shows in a lower count
// of commits in its generation file. It then sets Mismatch.
func (g *Guard) NoticeRestore(now time.Time) bool {
	info, err := g.Folder.Root.Lstat(folder.GenerationPath)
	file := index.Disk{Inode: info.Inode, Size: info.Size, MTime: info.MTime, CTime: info.CTime}
	if err != nil || file == g.lookedAt {
		return false
	}
	g.lookedAt = file
	found, old := g.readOld()
	if !old || len(g.Sessions.SeenByMembers()) == 0 {
		return false
	}
	if !g.Restoring() {
		g.Log.Warn(oldFolderWarning)
	}
	g.Mismatch, g.restoringUntil = found.oldFolder(), now.Add(restoreTime)
	return true
}

// readOld returns the count of commits that is stored in the folder, and whether that is lower than the last one that
// this run has left there. Any goroutine may call it.
func (g *Guard) readOld() (found stored, old bool) {
	written := g.written.Load()
	found = read(g.Folder.Root)
	old = found.Number != 0 && found.Number < written
	return found, old && read(g.Folder.Root).generation == found.generation // a read may overlap a write
}

// mayOverwrite reports whether the count of commits in the folder may be replaced. One from a backup may not until the
// index has stored the mismatch, because it is the only evidence of the restore. due says that it is from a backup, and
// should be replaced now.
func (g *Guard) mayOverwrite(meta *index.Meta) (may, due bool) {
	found, old := g.readOld()
	if !old {
		return true, false
	}
	saved := g.Index.Meta().Mismatch
	may = len(meta.Members) == 0 || saved.AsOf == found.Time && !saved.Scanned
	return may, may
}

// NoteChange is called for each change that an event has reported, except renames. If the file seems to come from a
// backup, all changes that may be a part of a restore then wait for suspectTime. have is nil for a deletion.
func (g *Guard) NoteChange(path string, have *merkle.Attributes, disk index.Disk, now time.Time) {
	if have == nil || have.Kind != merkle.File || !isBackdated(disk) {
		return
	}
	d := Difference{Synced: g.Catalog.Tree.Get(path), Have: have}
	if d.older() || d.alike() && reconcile.IsRounded(have.MTime, d.Synced.MTime) {
		g.suspectUntil = now.Add(suspectTime)
	}
}

// isBackdated reports whether the mtime of a file is clearly earlier than its last change.
func isBackdated(disk index.Disk) bool { return disk.CTime-disk.MTime > int64(writeLag) }

// Delays reports whether a change has to wait because a restore may have begun. have is nil for a deletion.
func (g *Guard) Delays(have *merkle.Attributes, disk index.Disk) bool {
	return !g.suspectUntil.IsZero() && (have == nil || have.Kind == merkle.Dir || isBackdated(disk))
}

// Restores reports whether a change that an event has reported may come from a restore that is going on.
// synced is the version that it replaces, or nil.
func (g *Guard) Restores(synced *merkle.Entry, have *merkle.Attributes, disk index.Disk) bool {
	if g.restoringUntil.IsZero() || have != nil && g.isHalfWritten(synced, disk) {
		return false
	}
	return have == nil || have.Kind == merkle.Dir || g.Mismatch.Restored == index.Undated || disk.MTime < g.Mismatch.Restored
}

// isHalfWritten reports whether synced may be an intermediate state of the restore: a file that the tool had removed or
// emptied, and that this node published before it noticed the restore. The content that the tool has written since must
// then be published too.
func (g *Guard) isHalfWritten(synced *merkle.Entry, written index.Disk) bool {
	if synced == nil || synced.Version.Author != g.Folder.Marker.Node {
		return false
	}
	empty := synced.Kind == merkle.Tombstone || synced.Kind == merkle.File && synced.Size == 0
	return empty && time.Unix(0, written.CTime).Sub(time.UnixMicro(int64(synced.Version.Stamp))) < stallTime
}

// NoteRestored is called when a change has come from a backup. It extends the time for which the restore counts as in
// progress.
func (g *Guard) NoteRestored(now time.Time) {
	if !g.restoringUntil.IsZero() {
		g.restoringUntil = now.Add(restoreTime)
	}
}

// Restoring reports whether a restore is going on.
func (g *Guard) Restoring() bool { return !g.restoringUntil.IsZero() }

// Expire ends the wait of changes that may come from a backup, and the restore in progress, if their times have passed.
// If either was active, ok is true, and wait is the time until Expire should be called again.
func (g *Guard) Expire(now time.Time) (wait time.Duration, ok bool) {
	wait = restoreTime
	for _, until := range [...]*time.Time{&g.suspectUntil, &g.restoringUntil} {
		if until.IsZero() {
			continue
		}
		if wait, ok = min(wait, max(0, until.Sub(now))), true; !now.Before(*until) {
			*until = time.Time{}
		}
	}
	return wait, ok
}
