package replica

import (
	"cmp"
	"context"
	"slices"
	"time"

	"resonate/folder"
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

// renaming is the loop's state of the renames that are not published yet.
type renaming struct {
	origins renames.Origins
	names   renames.Names
	syncing bool // the watcher is being asked for the events that explain them

	unflushed unflushedRenames

	renamedDirs map[string]string // by old name, those that have shelved entries: see moveShelved
}

// formSets sorts the pending changes into sets.
func (r *Replica) formSets(now time.Time) {
	command := new(changeSet)
	for _, c := range r.paths.changes() {
		if c.set = nil; c.ofCommand {
			c.set, command.changes = command, append(command.changes, c)
		}
	}
	r.tendOrigins()
	if r.origins.Len()+r.names.Len() == 0 {
		return
	}
	command.waits = slices.ContainsFunc(command.changes, func(c *change) bool { return r.awaitsEvents(c.path) })
	groups := r.findRenames()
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

// findRenames finds the files that have left one path and are at another. They may not be read yet.
func (r *Replica) findRenames() (groups renames.Groups) {
	for path, c := range r.paths.changes() {
		if from, ok := r.renamedFrom(c); ok {
			c.renamed = true
			r.markNewName(from, path, c.disk)
			groups.Rename(from, path)
		}
	}
	for from, to := range r.names.All() { // these come second: an editor may have kept the inode as its backup
		if !r.foundGone(from) {
			continue
		}
		if r.markNewName(from, to, r.folder.DiskAt(to)); r.at(to).is(changedHere|beingRead) || r.inUnreadDir(to) {
			groups.Rename(from, to)
		}
		if c := r.at(to).change; c != nil && c.attrs != nil { // on FAT, nothing else tells it from an equal file
			c.renamed = true
		}
	}
	unread := func(f *statResult) {
		if from, ok := r.originOf(f.path, f.info.Inode); ok && r.mayBeFileOf(from, *f) {
			groups.Rename(from, f.path)
		}
	}
	for path, h := range r.paths.hashings() {
		files := h.unread() // thousands in all while a tree is unpacked, so they are not copied
		for i := range files {
			unread(&files[i])
		}
		unread(&statResult{path, h.info})
	}
	return groups
}

// originOf returns the other path at which the inode of a file or symlink was recorded.
func (r *Replica) originOf(path string, inode uint64) (from string, ok bool) {
	from, ok = r.origins.Of(inode)
	return from, ok && from != path && r.catalog.CurrentDisk(from).Kind != merkle.Dir
}

// renamedFrom returns the other path at which the file of c was recorded. A new file that reuses an inode has none.
func (r *Replica) renamedFrom(c *change) (from string, ok bool) {
	if from, ok = r.originOf(c.path, c.disk.Inode); !ok || c.attrs == nil {
		return "", false
	}
	e := r.tree.Get(from)
	sameContent := e.Live() && c.sameContentAs(&change{attrs: &e.Attributes})
	return from, r.folder.Same(r.catalog.CurrentDisk(from), c.path, c.disk).Or(sameContent)
}

// mayBeFileOf reports whether a file that is not read yet may be the one that was recorded at from.
func (r *Replica) mayBeFileOf(from string, f statResult) bool {
	was := r.catalog.CurrentDisk(from)
	return r.folder.Same(was, f.path, folder.DiskOf(f.info)).Or(f.info.Size == was.Size)
}

// bornBefore reports whether the disk proves that what is at path was recorded at from.
func (r *Replica) bornBefore(path, from string) bool {
	info, err := r.root.Lstat(path)
	return err == nil && r.folder.Same(r.catalog.CurrentDisk(from), path, folder.DiskOf(info)) == samefile.Yes
}

// tendOrigins forgets the inodes whose paths have no pending change, and asks the watcher where the others have gone.
func (r *Replica) tendOrigins() {
	r.origins.Keep(func(inode uint64, path string) bool {
		return r.at(path).is(changedHere|beingRead) && r.catalog.CurrentDisk(path).Inode == inode
	})
	r.names.Keep(func(path string) bool { return r.at(path).is(changedHere | beingRead) })
	if r.syncing {
		return
	}
	upTo, ok := r.origins.LastUnexplained()
	if r.syncing = ok; !ok {
		return
	}
	r.loop.Go(func() {
		ctx, cancel := context.WithTimeout(r.ctx, maxSetWait)
		defer cancel()
		if err := r.watcher.Sync(ctx); err != nil {
			r.log.Debug("looking for renames before all events have arrived", "cause", err)
		}
		r.loop.Post(func() {
			r.syncing = false
			r.origins.ExplainUpTo(upTo)
		})
	})
}

// awaitsEvents reports whether events may yet show the file that has left a path under another name.
func (r *Replica) awaitsEvents(path string) bool {
	return r.origins.Len() > 0 && r.origins.Unexplained(r.catalog.CurrentDisk(path).Inode)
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
