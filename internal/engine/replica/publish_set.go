package replica

import (
	"cmp"
	"slices"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/renames"
	"resonate/internal/folder"
	"resonate/internal/folder/samefile"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A changeSet is changes that peers apply together: those between which files have moved (see package renames),
// those in a replaced directory, or those of a command under a lock. It has one lock request, one stamp and one batch.
// Each flush forms the sets again.
type changeSet struct {
	changes []*change
	whole   bool // none of its changes is published before all can be
	waits   bool // for a read, for events, or for a lock that was requested
	asked   bool // it has requested a lock
}

// maxSetWait is how long the changes of a rename wait for each other. Then each is published as soon as it can be.
const maxSetWait = 3 * time.Second

// formSets sorts the pending changes into sets.
func (pb *publisher) formSets(now time.Time) {
	command := new(changeSet)
	for _, c := range pb.paths.changes() {
		if c.set = nil; c.ofCommand {
			c.set, command.changes = command, append(command.changes, c)
		}
	}
	replaced := &pb.scanner.replacedDirs
	*replaced = slices.DeleteFunc(*replaced, func(d replacedDir) bool { return now.Sub(d.found) > maxSetWait })
	if pb.renames.IsEmpty() && len(*replaced) == 0 {
		return
	}
	command.waits = slices.ContainsFunc(command.changes, func(c *change) bool { return pb.scanner.awaitsEvents(c.path) })
	groups := pb.groupPairs()
	for _, d := range *replaced {
		pb.groupReplaced(&groups, d.path)
	}
	if !groups.HasRename() {
		return
	}
	for _, pending := range []pathFlag{changedHere, beingRead} {
		for path := range pb.paths.with(pending) {
			if dir := dirOf(path); pb.makesOrRemovesDir(dir) { // neither can be published without the other: see inOrder
				groups.Join(path, dir)
			}
		}
	}
	for _, paths := range groups.WithRenames() {
		pb.formSet(paths, now)
	}
}

// groupReplaced joins the changes in a directory that has just replaced another. An update that deletes the old one at
// once leaves no rename to publish, and peers must not get a mixture of the two.
func (pb *publisher) groupReplaced(groups *renames.Groups, dir string) {
	inDir := folder.Below(dir)
	groups.Rename(dir, dir)
	for _, pending := range []pathFlag{changedHere, beingRead} {
		for path := range pb.paths.with(pending) {
			if inDir(path) {
				groups.Join(path, dir)
			}
		}
	}
}

// formSet makes a set of the changes at paths. A command's changes stay in their own set.
func (pb *publisher) formSet(paths []string, now time.Time) {
	s, since := new(changeSet), now
	for _, path := range paths {
		p := pb.at(path)
		s.waits = s.waits || p.is(beingRead) && !p.is(unsteady) || pb.paths.inUnreadDir(path) || pb.scanner.awaitsEvents(path)
		if c := p.change; c != nil && c.set == nil && !pb.batches.Covers(path) {
			c.set, s.changes = s, append(s.changes, c)
			s.waits, s.asked = s.waits || pb.backlog.lockAwaited(path) != 0, s.asked || c.asked
			if c.inSetSince = cmp.Or(c.inSetSince, now); c.inSetSince.Before(since) {
				since = c.inSetSince
			}
		}
	}
	if left := maxSetWait - now.Sub(since); left > 0 {
		s.whole = true
		pb.loop.WakeIn(left)
	}
}

// makesOrRemovesDir reports whether a pending change makes or removes a directory at path.
func (pb *publisher) makesOrRemovesDir(path string) bool {
	c := pb.at(path).change
	return c != nil && pb.tree.Get(path).IsDir() != (c.attrs != nil && c.attrs.Kind == merkle.Dir)
}

// groupPairs joins the two names of each file that has moved. It may not be read yet.
func (pb *publisher) groupPairs() (groups renames.Groups) {
	for _, p := range pb.renames.Pairs() {
		if p.Kind == merkle.Dir || p.MayMove() {
			continue
		}
		if c := pb.at(p.To).change; c != nil && pb.backlog.isRenamedFile(c) {
			c.renamed = true
			pb.noteRenamedTo(p.From, p.To, c.disk)
			groups.Rename(p.From, p.To)
		} else if pb.at(p.To).is(beingRead) || pb.paths.inUnreadDir(p.To) {
			if p.Same.Or(!p.Edited) {
				groups.Rename(p.From, p.To)
			}
		}
	}
	for from, to := range pb.renames.ReportedNames() { // these come second: an editor may have kept the inode as its backup
		if !pb.paths.foundGone(from) {
			continue
		}
		pb.noteRenamedTo(from, to, pb.folder.DiskAt(to))
		if pb.at(to).is(changedHere|beingRead) || pb.paths.inUnreadDir(to) {
			groups.Rename(from, to)
		}
		if c := pb.at(to).change; c != nil && c.attrs != nil { // on FAT, nothing else tells it from an equal file
			c.renamed = true
		}
	}
	return groups
}

// awaitsRename reports whether a change waits for the other parts of a rename, or for the proof that it has none.
func (pb *publisher) awaitsRename(c *change) bool {
	if pb.scanner.awaitsScan(c) {
		return true
	}
	return c.set != nil && (c.set.whole || c.ofCommand) && c.set.waits || pb.scanner.awaitsEvents(c.path)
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
func (pb *publisher) withholdParts(list []cleared) []cleared {
	waits := make(map[*changeSet]bool)
	for _, c := range list {
		if _, known := waits[c.set]; !known && c.set != nil && c.set.whole {
			waits[c.set] = slices.ContainsFunc(c.set.changes, func(d *change) bool { return pb.at(d.path).is(changedHere | beingRead) })
		}
	}
	return slices.DeleteFunc(list, func(c cleared) bool {
		if waits[c.set] {
			pb.paths.setChange(c.path, c.change)
			c.setWait(reconcile.Wait{For: reconcile.ForRename, Limit: maxSetWait - time.Since(c.inSetSince)})
		}
		return waits[c.set]
	})
}

// replacesFile reports whether c puts another file in place of the recorded one. That is new content even if the two
// are alike. Otherwise a peer's version of this path, with the deletion of the other name, would leave no name for it.
func (pb *publisher) replacesFile(c *change) bool {
	recorded := pb.catalog.CurrentDisk(c.path)
	mayBeRestored := c.trigger == changecheck.ByScan && !c.renamed // that gives each file a new inode
	if mayBeRestored || recorded.Kind != merkle.File || recorded.Inode == 0 {
		return false
	}
	match, queue := pb.folder.SameMoved(recorded, c.disk), pb.at(c.path).incoming
	if i := slices.IndexFunc(queue, func(in *incoming) bool { return !in.theirs.Live() }); i >= 0 && pb.folder.Volume.StableIDs() {
		// A peer's deletion waits. It may have found the other file here, before the user renamed this one back.
		return match == samefile.No || queue[i].local > 0
	}
	return c.renamed && match != samefile.Yes
}
