package replica

import (
	"slices"

	"resonate/internal/engine/safety/hold"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file has the questions that need nothing but the path table (ledger_pathtable.go). None of them reads the disk.

// foundGone reports whether the deletion of a path was found and is not published yet.
func (t *pathTable) foundGone(path string) bool {
	c := t.at(path).change
	return c != nil && c.attrs == nil
}

// inUnreadDir reports whether a path is in a new directory whose files have yet to be hashed. Such a path may have no
// state of its own in the table.
func (t *pathTable) inUnreadDir(path string) bool {
	h := t.at(dirOf(path)).hashing
	return h != nil && h.dir != nil
}

// heldAbove reports whether the deletion of a directory above path needs approval.
func (t *pathTable) heldAbove(path string) bool {
	for above := dirOf(path); above != ""; above = dirOf(above) {
		if h := t.at(above).held; h.ofBurst() && h.attrs == nil {
			return true
		}
	}
	return false
}

// publishesFirst reports whether a path has a local change that no peer's version may displace.
func (t *pathTable) publishesFirst(path string) bool {
	p := t.at(path)
	return p.is(changedHere|beingRead) || p.held.fact() == reconcile.HeldForApproval
}

// undoes reports whether in is the synced version of its path, which is being restored to undo a held local change.
func (t *pathTable) undoes(in *incoming) bool {
	return in.own && t.at(in.path).held.fact() == reconcile.Undoing
}

// anyIncoming reports whether match is true for a version in any queue.
func (t *pathTable) anyIncoming(match func(*incoming) bool) bool {
	for _, queue := range t.queues() {
		if slices.ContainsFunc(queue, match) {
			return true
		}
	}
	return false
}

// carrier returns the incoming version of path's directory if the file at path travels in that directory's bundle, and
// nil otherwise.
func (t *pathTable) carrier(path string) *incoming {
	dir, name := merkle.SplitPath(path)
	for _, in := range t.at(dir).incoming {
		if in.bundle.has(name) {
			return in
		}
	}
	return nil
}

// openStaged returns the group in which the new directory dir is being assembled, or nil if there is none or it accepts
// no more files.
func (t *pathTable) openStaged(dir string) *applyGroup {
	if b := t.at(dir).staged; b != nil && !b.closed {
		return b
	}
	return nil
}

// stagedDirs returns the groups of all new directories that are being assembled, each once.
func (t *pathTable) stagedDirs() (all []*applyGroup) {
	for dir, p := range t.with(beingStaged) {
		if p.staged.top == dir {
			all = append(all, p.staged)
		}
	}
	return all
}

// isInFlight reports whether the first incoming version at path is being fetched or applied, and no local change is in
// its way. A lock request may wait only for such a version: any other may itself be waiting for the requester's lock.
func (t *pathTable) isInFlight(path string) bool {
	p := t.at(path)
	in := p.first()
	return in != nil && (in.inProgress() || in.packed() || in.want.AwaitsRelay() || p.is(beingRead)) && !p.is(changedHere|onHold|unsteady)
}

// announcedByOthers reports whether path has an incoming version that only peers other than p have announced.
func (t *pathTable) announcedByOthers(p *peer, path string) bool {
	return slices.ContainsFunc(t.at(path).incoming, func(in *incoming) bool {
		return len(in.from) > 0 && !slices.Contains(in.from, p) || in.bundle != nil && !slices.Contains(in.bundle.from, p)
	})
}

// isAwaitedAbove reports whether a file or link that replaces a directory above path is ready to be applied, and only
// waits for that directory to become empty. The deletion of path must not wait for new files then, or the two could
// wait for each other.
func (t *pathTable) isAwaitedAbove(path string) bool {
	for dir := dirOf(path); dir != ""; dir = dirOf(dir) {
		queue := t.at(dir).incoming
		if len(queue) > 0 && queue[0].theirs.Live() && !queue[0].theirs.IsDir() && (queue[0].theirs.Kind != merkle.File || queue[0].content.Ready()) {
			return true
		}
	}
	return false
}

// dropSeekers removes the matching peers from the list of those that are waiting to hear of the content at path.
func (t *pathTable) dropSeekers(path string, match func(*peer) bool) {
	if p := t.at(path); p.is(sought) {
		t.setSeekers(path, slices.DeleteFunc(p.seekers, match))
	}
}

// stagedParent returns the group in which the new directory that contains in is being assembled, or nil.
func (t *pathTable) stagedParent(in *incoming) *applyGroup {
	return t.at(dirOf(in.path)).staged
}

// spoilStaged is called when the ignore rules of dir have changed. It marks the staged directories above and below dir,
// so that they are not moved into place under the old rules.
func (t *pathTable) spoilStaged(dir string) {
	for _, b := range t.stagedDirs() {
		if folder.Below(dir)(b.top) || folder.Below(b.top)(dir) {
			b.spoiled = true
		}
	}
}

// asStaged reports whether a directory is unchanged since it was staged. Any later change would show in its ctime.
func (t *pathTable) asStaged(dir string, info safefs.Info) bool {
	left := t.at(dir).timed
	return left != nil && info.Inode == left.Inode && info.CTime == left.CTime && info.MTime == left.MTime && info.Mode == left.Mode
}

// heldAt returns why the local change at path is held back, and that change's attributes, for hold.Units. Both are zero
// if nothing is held.
func (t *pathTable) heldAt(path string) (hold.Hold, *merkle.Attributes) {
	if h := t.at(path).held; h != nil {
		return h.Hold, h.attrs
	}
	return hold.Hold{}, nil
}
