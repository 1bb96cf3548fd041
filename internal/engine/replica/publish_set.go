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

// Some changes are safe only together. After "mv a b" over an existing b, a peer that got only the deletion of a would
// have that content under no name. So these changes form sets, which peers apply as one batch:
//
//   - the names of a rename that is not published as a move (see publish_match.go), with the directories that are
//     created or deleted for them;
//   - the changes in a directory that has just replaced another one;
//   - the changes of a command that runs under a lock.
//
// A set has one lock request and one stamp. Its changes wait for each other, those of a rename for at most maxSetWait.
// Sets are not kept: each flush forms them again from the pending changes.

// A changeSet is a set of changes that peers apply together.
type changeSet struct {
	changes []*change
	// whole is true while no change of the set may be published before all can be.
	whole bool
	// waits is true if one of the changes waits for a read, for events, or for a lock that was requested.
	waits bool
	// asked is true if the lock of one of the changes has been requested.
	asked bool
}

// maxSetWait is how long the changes of a rename wait for each other. Then each is published as soon as it can be.
const maxSetWait = 3 * time.Second

// formSets finds the pending changes that peers must apply together, and gives them a common changeSet: those of a
// command, of a rename that is not published as a move, or of a replaced directory.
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
			// A path and its new or deleted directory depend on each other (see inOrder), so they need the same set.
			if dir := dirOf(path); pb.makesOrRemovesDir(dir) {
				groups.Join(path, dir)
			}
		}
	}
	for _, paths := range groups.WithRenames() {
		pb.formSet(paths, now)
	}
}

// groupReplaced joins the paths of all changes in dir, which has just replaced another directory, so that they are
// published together. An update that deletes the old directory at once leaves no rename to publish, and peers must not
// get a mixture of old and new files.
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

// formSet makes a changeSet of the changes at paths, so that they are published together, and works out whether it has
// to wait. A command's changes stay in their own set.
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

// groupPairs finds the paths that must be published together because they are the old and the new name of a renamed
// file that is not published as a move. The file at the new name may still be unread.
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
	// The renames that the watcher has reported by name come second, and override the pairs of inodes: an editor may
	// have kept the old inode as its backup.
	for from, to := range pb.renames.ReportedNames() {
		if !pb.paths.foundGone(from) {
			continue
		}
		pb.noteRenamedTo(from, to, pb.folder.DiskAt(to))
		if pb.at(to).is(changedHere|beingRead) || pb.paths.inUnreadDir(to) {
			groups.Rename(from, to)
		}
		// On FAT, only the event distinguishes the renamed file from an equal one.
		if c := pb.at(to).change; c != nil && c.attrs != nil {
			c.renamed = true
		}
	}
	return groups
}

// awaitsRename reports whether c waits for the other changes that must be published with it, or for the events or the
// scan that show whether it is half of a rename.
func (pb *publisher) awaitsRename(c *change) bool {
	if pb.scanner.awaitsScan(c) {
		return true
	}
	return c.set != nil && (c.set.whole || c.ofCommand) && c.set.waits || pb.scanner.awaitsEvents(c.path)
}

// sharingLock returns the paths whose locks must be kept while c is rebased: its own, and those of the changes in its
// set, which wait for it.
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

// withholdParts returns list without the changes that must be published together with another one which is still
// pending or being read. It puts those changes back into the path table.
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

// replacesFile reports whether c puts another file in place of the recorded one. The new version then counts as new
// content, even if the two files are equal. Otherwise a peer's concurrent version of this path would simply win, and
// since the file's former name is deleted, its content would be left without any name.
func (pb *publisher) replacesFile(c *change) bool {
	recorded := pb.catalog.CurrentDisk(c.path)
	// Restoring a backup gives each file a new inode, so a new inode that only a scan has found proves nothing.
	mayBeRestored := c.trigger == changecheck.ByScan && !c.renamed
	if mayBeRestored || recorded.Kind != merkle.File || recorded.Inode == 0 {
		return false
	}
	match, queue := pb.folder.SameMoved(recorded, c.disk), pb.at(c.path).incoming
	if i := slices.IndexFunc(queue, func(in *incoming) bool { return !in.theirs.Live() }); i >= 0 && pb.folder.Volume.StableIDs() {
		// A peer's deletion is queued. An earlier try of it may have met another file here, before the user renamed the
		// recorded one back. The file then counts as put here again, so that it survives the deletion.
		return match == samefile.No || queue[i].local > 0
	}
	return c.renamed && match != samefile.Yes
}
