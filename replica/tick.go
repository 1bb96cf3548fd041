package replica

import (
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
)

// What was read within a tick of the file system's clock after it had changed may have been written again within the
// same tick: its times would not tell. On most disks a tick is of a few milliseconds at most, and an event tells of the
// second write. Old ext4 and ext3, HFS+ and others know whole seconds only: what is read there in the second in which
// it was written is read once more when that is over.

const (
	coarse      = 500 * time.Millisecond // a tick from which on events are not left to tell of all
	longestTick = 2 * time.Second        // that of FAT
	probing     = 40 * time.Millisecond  // for so long a tick is waited for; kernels have ticks of 10 ms at most
)

// learnTick finds out how long a tick is, and adds by how much the clock, which may be that of a server, is behind: by
// a file of ours of which something is changed until its ctime is another.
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
		r.log.Debug("it cannot be found out how exact times are here", "dir", r.root.Name(), "cause", err)
	}
	r.removeOrLeave("tick.remove", name)
}

// sameTick tells whether a file may have been written again in the tick in which it was read.
func (r *Replica) sameTick(d index.Disk) bool { return d.Checked-d.CTime < int64(r.tick) }

// readOnceMore has a file that was read in the very tick in which it had changed read again later, where no more than
// that would tell of a change.
func (r *Replica) readOnceMore(path string, d index.Disk) {
	if r.tick < coarse || !r.sameTick(d) {
		return
	}
	r.paths.setRereadAt(path, time.Unix(0, max(d.CTime, d.Checked)).Add(r.tick))
}

// readAgain reads what readOnceMore has noted, when nothing else is to be done.
func (r *Replica) readAgain(now time.Time) {
	for path, p := range r.paths.with(rereadDue) {
		if wait := p.rereadAt.Sub(now); wait > 0 {
			r.wakeIn(wait)
			continue
		}
		if r.busy(reconcile.Hashing | reconcile.Receiving) {
			r.wakeIn(quietTime)
			return
		}
		r.paths.setRereadAt(path, time.Time{})
		if info, err := r.root.Lstat(path); err == nil && r.diskAt(path).Kind == merkle.File && folder.SameDisk(r.diskAt(path), info) {
			r.hash(path, info, true)
		}
	}
}

// readAgainNow reads at once what readOnceMore has noted at some paths: somebody asks whether all that was done so far
// is known.
func (r *Replica) readAgainNow(covers func(path string) bool) {
	for path := range r.paths.with(rereadDue) {
		if info, err := r.root.Lstat(path); err == nil && info.Kind == beneath.File && covers(path) {
			r.hash(path, info, false)
		}
	}
}

// leftNow notes in disk, which is that of a file of ours before it was put in place, that this is done: info tells what
// stands there now. Somebody may have written to it before it was looked at, and have put its date back: the event of that has it read.
// Nobody does so to a long file in such a moment, and to read one for nothing takes long.
func (r *Replica) leftNow(disk *index.Disk, info beneath.Info) {
	if info.Inode != disk.Inode || info.Size != disk.Size || info.MTime != disk.MTime {
		disk.CTime = written // somebody did since: his event is on its way
		return
	}
	disk.CTime = info.CTime
	if disk.Checked = info.CTime - 1; r.tick < coarse && info.Size >= longFile {
		disk.Checked = info.CTime + int64(r.tick)
	}
}
