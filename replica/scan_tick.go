package replica

import (
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/fsclock"
)

// This file reads files again whose times may hide a write: see package fsclock.

// noteOwnWrite makes the watcher skip the events of a file that the node puts in place. On a coarse clock it does not
// for a file dated in this tick: a user's write would look the same.
func (r *Replica) noteOwnWrite(path string, d index.Disk) {
	if r.tick.IsCoarse() {
		d.CTime = 0 // it proves nothing
	}
	if now := time.Now().UnixNano(); !r.tick.IsCoarse() || !r.tick.Within(now, d.MTime) {
		r.ownWrites.Add(path, d, r.tick.Within(now, d.CTime))
	}
}

// readOnceMore schedules another read of a file that was read in the tick of a coarse clock in which it changed.
func (r *Replica) readOnceMore(path string, d index.Disk) {
	if !r.tick.IsCoarse() || !r.tick.ReadInTick(d) {
		return
	}
	r.paths.setRereadAt(path, time.Unix(0, max(d.CTime, d.Checked)).Add(time.Duration(r.tick)))
}

// rereadStaged schedules a read of a file that has just come with its directory, if it is dated in this tick. Until
// the directory is watched, a write raises no event, and would leave the times as they are.
func rereadStaged(r *Replica, path string, now time.Time) {
	if d := r.catalog.CurrentDisk(path); d.Kind == merkle.File && r.tick.Within(now.UnixNano(), d.MTime) {
		r.paths.setRereadAt(path, now.Add(time.Duration(r.tick)))
	}
}

// readAgain reads what readOnceMore has noted, when nothing else is to be done.
func (r *Replica) readAgain(now time.Time) {
	for path, p := range r.paths.with(rereadDue) {
		if wait := p.rereadAt.Sub(now); wait > 0 {
			r.loop.WakeIn(wait)
			continue
		}
		if r.busy(reconcile.Hashing | reconcile.Receiving) {
			r.loop.WakeIn(quietTime)
			return
		}
		r.paths.setRereadAt(path, time.Time{})
		if info, err := r.root.Lstat(path); err == nil && r.catalog.CurrentDisk(path).Kind == merkle.File && folder.SameDisk(r.catalog.CurrentDisk(path), info) {
			r.hash(path, info, true)
		}
	}
}

// readAgainNow reads at once the covered files that readOnceMore has noted, for a caller that needs all changes.
func (r *Replica) readAgainNow(covers func(path string) bool) {
	for path := range r.paths.with(rereadDue) {
		if info, err := r.root.Lstat(path); err == nil && info.Kind == beneath.File && covers(path) {
			r.hash(path, info, false)
		}
	}
}

// recordPlaced updates disk, the record of a temporary file, from info, its stat after it was put in place. A program
// may have written to it before that stat and reset its mtime, so the record makes the write's event cause a read. A
// large file is exempt: no program does that so quickly, and a needless read is slow.
func (r *Replica) recordPlaced(disk *index.Disk, info beneath.Info) {
	if info.Inode != disk.Inode || info.Size != disk.Size || info.MTime != disk.MTime {
		disk.CTime = written // a program has written to it since: the event is on its way
		return
	}
	disk.CTime = info.CTime
	if disk.Checked = info.CTime - 1; !r.tick.IsCoarse() && info.Size >= longFile {
		disk.Checked = info.CTime + int64(fsclock.Coarse) // beyond any fine tick: each run measures another
	}
}
