package replica

import (
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
)

// A program may write a file again within the same tick of the file system's clock, just after the node has read it.
// The file's times then do not show the second write. On most disks a tick lasts a few milliseconds at most, and an
// event reports the write. Old ext4, ext3, HFS+ and others know only whole seconds. There the node reads a file once
// more if it has read it in the second in which it was written.

const (
	coarse      = 500 * time.Millisecond // with a tick this long, events alone are not trusted
	longestTick = 2 * time.Second        // that of FAT
	probing     = 40 * time.Millisecond  // how long learnTick waits; kernels have ticks of 10 ms at most
)

// learnTick measures a tick: it changes a temporary file until its ctime changes. It adds the lag of the file system's
// clock, which may be a server's.
func (r *Replica) learnTick() {
	r.tick = longestTick
	name := r.folder.TempName() + folder.Partial
	first, err := r.root.WriteFile("tick.probe", name, nil, 0o600, 0)
	for begun := time.Now(); err == nil && time.Since(begun) < probing; {
		now, then := beneath.Info{}, time.Now()
		if err = r.root.SetMTime("tick.probe", name, 0); err == nil {
			now, err = r.root.Lstat(name)
		}
		if step := now.CTime - first.CTime; err == nil && step > 0 {
			r.tick = 2*time.Duration(step) + max(0, then.Sub(time.Unix(0, now.CTime)))
			break
		}
	}
	if err != nil {
		r.log.Debug("cannot determine this file system's timestamp precision", "dir", r.root.Name(), "cause", err)
	}
	r.temps.RemoveOrRetry("tick.remove", name)
}

// sameTick tells whether a file may have been written again in the tick in which it was read.
func (r *Replica) sameTick(d index.Disk) bool { return d.Checked-d.CTime < int64(r.tick) }

// racyTimes tells whether a file was read in the tick of its mtime. Then it may have been written again, or replaced by
// one with its inode, and have the same times.
func (r *Replica) racyTimes(d index.Disk) bool {
	return d.Kind == merkle.File && r.sameTick(d) && r.withinTick(d.Checked, d.MTime)
}

// keepsMTime tells whether a record has the mtime of an entry. A disk with a coarse clock rounds it.
func (r *Replica) keepsMTime(d index.Disk, e *merkle.Entry) bool {
	return d.MTime == e.MTime || r.tick >= coarse && r.withinTick(d.MTime, e.MTime)
}

// withinTick tells whether two times may be one to the file system.
func (r *Replica) withinTick(a, b int64) bool { return max(a-b, b-a) < int64(r.tick) }

// noteOwnWrite has the watcher pass over the events of a file that the node puts in place. On a coarse clock it does
// not do so for a file of this tick: a user's write would look the same.
func (r *Replica) noteOwnWrite(path string, d index.Disk) {
	if r.tick >= coarse {
		d.CTime = 0 // it tells nothing
	}
	if now := time.Now().UnixNano(); r.tick < coarse || !r.withinTick(now, d.MTime) {
		r.ownWrites.Add(path, d, r.withinTick(now, d.CTime))
	}
}

// readOnceMore schedules another read of a file that was read in the tick in which it changed. It does so only on a
// coarse clock, where nothing else would show a change.
func (r *Replica) readOnceMore(path string, d index.Disk) {
	if r.tick < coarse || !r.sameTick(d) {
		return
	}
	r.paths.setRereadAt(path, time.Unix(0, max(d.CTime, d.Checked)).Add(r.tick))
}

// readAfterLanding schedules a read of a file that has just come with its directory, if it is dated in this tick. Until
// the directory is watched, a write raises no event, and would leave the times as they are.
func readAfterLanding(r *Replica, path string, now time.Time) {
	if d := r.catalog.CurrentDisk(path); d.Kind == merkle.File && r.withinTick(now.UnixNano(), d.MTime) {
		r.paths.setRereadAt(path, now.Add(r.tick))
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

// readAgainNow reads at once the covered files that readOnceMore has noted. A caller needs all changes so far to be
// known.
func (r *Replica) readAgainNow(covers func(path string) bool) {
	for path := range r.paths.with(rereadDue) {
		if info, err := r.root.Lstat(path); err == nil && info.Kind == beneath.File && covers(path) {
			r.hash(path, info, false)
		}
	}
}

// leftNow updates disk, the record of a temporary file, after the file was put in place. info describes what stands
// there now. A program may have written to the file before that stat, and reset its mtime. So the record is set such
// that the event of that write causes a read. A long file is exempt: no program does that to one so quickly, and a
// needless read takes long.
func (r *Replica) leftNow(disk *index.Disk, info beneath.Info) {
	if info.Inode != disk.Inode || info.Size != disk.Size || info.MTime != disk.MTime {
		disk.CTime = written // a program has written to it since: the event is on its way
		return
	}
	disk.CTime = info.CTime
	if disk.Checked = info.CTime - 1; r.tick < coarse && info.Size >= longFile {
		disk.Checked = info.CTime + int64(coarse) // beyond any fine tick: each run measures another
	}
}
