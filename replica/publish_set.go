package replica

import (
	"cmp"
	"slices"
	"time"

	"resonate/internal/files/samefile"
	"resonate/merkle"
	"resonate/replica/internal/core/disk/renames"
)

// A changeSet is changes that peers apply together: those between which files have moved (see package renames), or
// those of a command under a lock. It has one lock request, one stamp and one batch. Each flush forms the sets again.
type changeSet struct {
	changes []*change
	whole   bool // none of its changes is published before all can be
	waits   bool // for a read, for events, or for a lock that was requested
	asked   bool // it has requested a lock
}

// maxSetWait is how long the changes of a rename wait for each other. Then each is published as soon as it can be.
const maxSetWait = 3 * time.Second

// formSets sorts the pending changes into sets.
func (r *Replica) formSets(now time.Time) {
	command := new(changeSet)
	for _, c := range r.paths.changes() {
		if c.set = nil; c.ofCommand {
			c.set, command.changes = command, append(command.changes, c)
		}
	}
	if r.renames.IsEmpty() {
		return
	}
	command.waits = slices.ContainsFunc(command.changes, func(c *change) bool { return r.awaitsEvents(c.path) })
	groups := r.groupPairs()
	if !groups.HasRename() {
		return
	}
	for _, pending := range []fact{changedHere, beingRead} {
		for path := range r.paths.with(pending) {
			if dir := dirOf(path); r.reshapes(dir) { // neither can be published without the other: see inOrder
				groups.Join(path, dir)
			}
		}
	}
	for _, paths := range groups.WithRenames() {
		r.formSet(paths, now)
	}
}

// formSet makes a set of the changes at paths. A command's changes stay in their own set.
func (r *Replica) formSet(paths []string, now time.Time) {
	s, since := new(changeSet), now
	for _, path := range paths {
		p := r.at(path)
		s.waits = s.waits || p.is(beingRead) && !p.is(unsteady) || r.inUnreadDir(path) || r.awaitsEvents(path)
		if c := p.change; c != nil && c.set == nil && !r.batches.Covers(path) {
			c.set, s.changes = s, append(s.changes, c)
			s.waits, s.asked = s.waits || r.lockAwaited(path) != 0, s.asked || c.asked
			if c.inSetSince = cmp.Or(c.inSetSince, now); c.inSetSince.Before(since) {
				since = c.inSetSince
			}
		}
	}
	if left := maxSetWait - now.Sub(since); left > 0 {
		s.whole = true
		r.loop.WakeIn(left)
	}
}

// reshapes reports whether a pending change makes or removes a directory at path.
func (r *Replica) reshapes(path string) bool {
	c := r.at(path).change
	return c != nil && r.tree.Get(path).IsDir() != (c.attrs != nil && c.attrs.Kind == merkle.Dir)
}

// groupPairs joins the two names of each file that has moved. It may not be read yet.
func (r *Replica) groupPairs() (groups renames.Groups) {
	for _, p := range r.renames.Pairs() {
		if p.Kind == merkle.Dir || p.MayMove() {
			continue
		}
		if c := r.at(p.To).change; c != nil && r.isRenamedFile(c) {
			c.renamed = true
			r.markNewName(p.From, p.To, c.disk)
			groups.Rename(p.From, p.To)
		} else if r.at(p.To).is(beingRead) || r.inUnreadDir(p.To) {
			if p.Same.Or(!p.Edited) {
				groups.Rename(p.From, p.To)
			}
		}
	}
	for from, to := range r.renames.ReportedNames() { // these come second: an editor may have kept the inode as its backup
		if !r.foundGone(from) {
			continue
		}
		r.markNewName(from, to, r.folder.DiskAt(to))
		if r.at(to).is(changedHere|beingRead) || r.inUnreadDir(to) {
			groups.Rename(from, to)
		}
		if c := r.at(to).change; c != nil && c.attrs != nil { // on FAT, nothing else tells it from an equal file
			c.renamed = true
		}
	}
	return groups
}

// awaitsRename reports whether a change waits for the other parts of a rename, or for the proof that it has none.
func (r *Replica) awaitsRename(c *change) bool {
	if r.awaitsScan(c) {
		return true
	}
	return c.set != nil && (c.set.whole || c.ofCommand) && c.set.waits || r.awaitsEvents(c.path)
}

// sharingLock returns the paths that keep their locks while c is rebased: its own, and those that wait for it.
func (c *change) sharingLock() []string {
	if c.set == nil || !c.set.whole {
		return []string{c.path}
	}
	paths := make([]string, len(c.set.changes))
	for i, d := range c.set.changes {
		paths[i] = d.path
	}
	return paths
}

// withholdParts returns the changes of list whose sets have no other change left that waits. The others wait too.
func (r *Replica) withholdParts(list []cleared) []cleared {
	waits := make(map[*changeSet]bool)
	for _, c := range list {
		if _, known := waits[c.set]; !known && c.set != nil && c.set.whole {
			waits[c.set] = slices.ContainsFunc(c.set.changes, func(d *change) bool { return r.at(d.path).is(changedHere | beingRead) })
		}
	}
	return slices.DeleteFunc(list, func(c cleared) bool {
		if waits[c.set] {
			r.paths.setChange(c.path, c.change)
		}
		return waits[c.set]
	})
}

// replacesFile reports whether c puts another file in place of the recorded one. That is new content even if the two
// are alike. Otherwise a peer's version of this path, with the deletion of the other name, would leave no name for it.
func (r *Replica) replacesFile(c *change) bool {
	recorded := r.catalog.CurrentDisk(c.path)
	mayBeRestored := c.scan && !c.renamed // that gives each file a new inode
	if mayBeRestored || recorded.Kind != merkle.File || recorded.Inode == 0 {
		return false
	}
	match, queue := r.folder.SameMoved(recorded, c.disk), r.at(c.path).incoming
	if i := slices.IndexFunc(queue, func(in *incoming) bool { return !in.theirs.Live() }); i >= 0 && r.folder.Volume.StableIDs() {
		// A peer's deletion waits. It may have found the other file here, before the user renamed this one back.
		return match == samefile.No || queue[i].local > 0
	}
	return c.renamed && match != samefile.Yes
}
