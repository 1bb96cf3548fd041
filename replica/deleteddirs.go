package replica

import (
	"slices"
	"strings"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/locking"
	"resonate/merkle"
	"resonate/reconcile"
)

// settleDirs does what has to wait until all is in: directories that a peer deleted although something lives in them are
// made known again, and mtimes of directories are set.
func (r *Replica) settleDirs(now time.Time) {
	if r.busy(flowing) {
		return
	}
	if wait := quietTime - now.Sub(r.lastChange); (r.paths.count(lingering) > 0 || r.paths.count(mtimeDue) > 0) && wait > 0 {
		r.wakeIn(wait)
		return
	}
	if r.paths.count(lingering) > 0 && (r.asking() || !r.allTold(now)) {
		return
	}
	for _, dir := range slices.Backward(r.paths.sorted(lingering)) { // a directory after those in it
		if !r.paths.any(changedHere, folder.Below(dir)) { // it may wait for a lock, and is what lives there
			r.endLinger(dir)
		}
	}
	for dir := range r.paths.with(mtimeDue) {
		r.setHint(dir)
	}
	r.paths.unmarkAll(mtimeDue)
	if !r.busy(telling) {
		r.inline = carried{}
	}
}

// asking asks every peer whose tree is another for what it has otherwise, unless it was asked already, and tells whether
// answers are on their way: a directory that was implied may be known there.
func (r *Replica) asking() bool {
	for _, p := range r.peers {
		if p.root != r.tree.Root().State {
			r.startDiff(p)
		} else {
			r.compareRoots(p) // who is equal by what changed here has been met, too, and can be asked
		}
	}
	return r.busy(comparing)
}

// settling is the loop's state of directories that a peer deleted although something lives in them.
type settling struct {
	asked time.Time
	told  *barrier // what peers had to tell then
}

// allTold tells whether the peers have told all that they knew since something was last agreed. A busy one that deletes
// a directory may take a while to tell what became of all that was in it.
func (r *Replica) allTold(now time.Time) bool {
	s := &r.lingered
	if s.told.passed() && !(s.asked.After(r.lastChange) && r.allHeard(s.told)) {
		s.asked, s.told = now, r.askAll(locking.Scope{})
	}
	return s.told.passed()
}

// allHeard tells whether all peers have answered: one that is too slow passes, too.
func (r *Replica) allHeard(b *barrier) bool {
	for id := range r.peers {
		if b == nil || !slices.Contains(b.answered, id) {
			return false
		}
	}
	return true
}

// moreToCome tells whether peers may still tell what makes it needless to put something out of the way of a version:
// nobody else is to make a conflict of what one of them has done in order.
func (r *Replica) moreToCome(in *incoming, now time.Time) bool {
	return now.Sub(in.came) < maxArrival && (r.busy(comparing) || !r.allTold(now) || r.isAway(in.theirs.Version.Author))
}

// tellerAway tells whether who deleted a directory is away, or who made what is in one that nobody has told yet.
func (r *Replica) tellerAway(dir string) bool {
	if len(r.peers) == 0 {
		return len(r.members) > 0
	}
	e := r.tree.Get(dir)
	for _, below := range r.tree.All(dir) {
		if e == nil && below.Live() {
			e = below
		}
	}
	return e != nil && r.isAway(e.Version.Author)
}

// isAway tells whether another node is not connected, and may be back.
func (r *Replica) isAway(n merkle.NodeID) bool {
	_, member := r.members[n]
	return member && n != r.self && r.peers[n] == nil
}

// lingerAgain has another look at what awaits its deleter, as a peer has come.
func (r *Replica) lingerAgain() {
	for dir := range r.paths.with(deleterAway) {
		r.paths.mark(dir, lingering)
		r.paths.unmark(dir, deleterAway)
	}
}

// quietTime is how long nothing must have changed before settle acts.
const quietTime = 100 * time.Millisecond

// endLinger makes a directory known again that a peer deleted, because something lives in it; or removes it, because
// nothing does any more.
func (r *Replica) endLinger(dir string) {
	r.paths.unmark(dir, lingering)
	rec := r.records[dir]
	if rec == nil || rec.disk().Kind != merkle.Dir || r.tree.Get(dir).Live() {
		r.endLeft(dir)
		r.announceDeletedDir(dir)
		return
	}
	if r.lastToGo(dir) != "" {
		r.leaveDir(dir)
		return
	}
	if r.hasLive(dir) {
		if r.tellerAway(dir) {
			r.paths.mark(dir, deleterAway)
			r.announceDeletedDir(dir) // others wait for the same
			return
		}
		disk := rec.disk()
		attrs := r.dirAttributes(dir, &disk)
		c := &change{path: dir, attrs: attrs, disk: disk, cause: reconcile.Implied}
		r.changed(c)
		if r.at(dir).change == c { // until it is agreed: an event that finds the directory as it was takes the change back
			r.paths.mark(dir, lingering)
		}
		r.wakeIn(0)
		return
	}
	r.announceDeletedDir(dir)
	if err := r.removeLeft(dir); err != nil {
		r.log.Debug("directory stays", "path", dir, "cause", err)
		r.leaveDir(dir)
		return
	}
	r.dropDisk(dir)
	r.endLeft(dir)
	r.noteLeftShrank(dir)
	r.resume(dir)
	above, _ := merkle.SplitPath(dir)
	r.endEmptied(above)
}

// announceDeletedDir has the peers told that a directory is gone, which they were not while it lingered.
func (r *Replica) announceDeletedDir(dir string) {
	if e := r.tree.Get(dir); e == nil || e.Live() {
		return
	}
	for _, p := range r.peers {
		p.tell(dir, false)
	}
}

// endEmptied removes directories that a peer has deleted as soon as the last that lived in them is gone, and before the peer is told so: who
// waits for the deletion looks then, and where much comes in, all settles late.
func (r *Replica) endEmptied(dir string) {
	for (r.at(dir).is(lingering) || r.at(dir).is(deleterAway)) && !r.tree.Get(dir).Live() && !r.at(dir).is(unpublished) && !r.hasLive(dir) {
		switch {
		case r.diskAt(dir).Kind == merkle.Dir:
			if r.removeDir(dir) != nil {
				return // something else is in it: settle has a look
			}
			r.dropDisk(dir)
			r.endLeft(dir)
			r.noteLeftShrank(dir)
		case r.leftAt(dir).Kind != 0:
			return
		}
		r.paths.unmark(dir, lingering)
		r.paths.unmark(dir, deleterAway)
		r.announceDeletedDir(dir)
		r.resume(dir)
		dir, _ = merkle.SplitPath(dir)
	}
}

// endLingerBelow removes what lingers below a directory in which nothing lives, so that it can go itself.
func (r *Replica) endLingerBelow(dir string) {
	var below []string
	for path := range r.paths.with(lingering) {
		if strings.HasPrefix(path, dir+"/") {
			below = append(below, path)
		}
	}
	slices.Sort(below)
	for _, path := range slices.Backward(below) {
		r.endLinger(path)
	}
}

// hint notes a directory's mtime as a peer has it.
func (r *Replica) hint(dir string, mtime int64) {
	if rec := r.record(dir); rec.hint() != mtime {
		rec.setHint(mtime)
		r.touch(dir)
	}
	r.paths.mark(dir, mtimeDue)
}

func (r *Replica) setHint(dir string) {
	rec := r.records[dir]
	if rec == nil || rec.hint() == 0 || rec.disk().Kind != merkle.Dir {
		return
	}
	info, err := r.root.Lstat(dir)
	if err != nil || info.Kind != beneath.Dir || info.MTime == rec.hint() || info.Inode != rec.inode { // another one, that is to be looked through
		return
	}
	if err := r.root.SetMTime("apply.hint", dir, rec.hint()); err != nil { // a hint: nothing depends on it
		r.log.Debug("mtime of a directory cannot be set", "path", dir, "cause", err)
	} else if after, err := r.root.Lstat(dir); err == nil && after.Inode == rec.inode {
		r.paths.setTimed(dir, &after)
	}
}

// timedHere tells whether an event of the directory that info is of is that of its mtime being set here, and nothing has happened in
// it since: its ctime would tell.
func (r *Replica) timedHere(dir string, info beneath.Info) bool {
	after := r.at(dir).timed
	return after != nil && info.Inode == after.Inode && info.CTime == after.CTime && info.MTime == after.MTime && info.Mode == after.Mode
}
