package replica

import (
	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/editors"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/text/textmerge"
)

// This file finds the saves that have not seen the synced version, and so must not simply replace it.

// isConcurrentSave reports whether a change was made without knowledge of the synced version of its path.
func (pb *publisher) isConcurrentSave(c *change) bool {
	synced := pb.tree.Get(c.path)
	_, savedUnseen := pb.staleSaveBase(c)
	return savedUnseen || reconcile.Unseen(synced, pb.catalog.CurrentDisk(c.path).Kind, c.attrs) ||
		c.attrs != nil && pb.closeToOpen.Unseen(c.path) && reconcile.Destroys(synced, c.attrs)
}

// staleSaveBase reports whether a program has saved a change without seeing the synced version. It returns the version
// that the program had, if that is known.
func (pb *publisher) staleSaveBase(c *change) (opened *merkle.Entry, unseen bool) {
	if c.attrs == nil {
		return pb.editors.RemovedAfterSave(c.path)
	}
	synced := pb.tree.Get(c.path)
	if c.attrs.Kind != merkle.File || !reconcile.Destroys(synced, c.attrs) {
		return nil, false
	}
	blocks := func() merkle.BlockList { return pb.catalog.BlocksOf(c.path, synced.Content) }
	if opened, unseen := pb.editors.MadeOn(c.path, c.disk, blocks); unseen {
		return opened, true
	}
	recorded := pb.catalog.CurrentDisk(c.path)
	mayBeFinished := c.renamed || c.trigger == changecheck.ByScan // it had a name of its own, or no daemon has seen it
	return nil, recorded.Kind == merkle.File && pb.editors.WasWrittenAcross(c.path, c.disk, recorded, mayBeFinished)
}

// isStale reports whether a program that keeps no file open has saved a change on a version before the synced one.
// It also returns the content of that version.
func (pb *publisher) isStale(c *change) (madeOn merkle.Hash, stale bool) {
	synced := pb.tree.Get(c.path)
	if c.attrs == nil || c.attrs.Kind != merkle.File || c.cause != reconcile.Edited || !reconcile.Destroys(synced, c.attrs) {
		return madeOn, false
	}
	return pb.editors.IsStale(editors.Save{
		Path: c.path, Disk: c.disk, Content: c.attrs.Content, Reported: c.trigger == changecheck.ByEvent,
		Synced: func() merkle.BlockList { return pb.catalog.BlocksOf(c.path, synced.Content) },
		Text: func(content merkle.Hash, size int64) []byte {
			if content == c.attrs.Content && c.data != nil && textmerge.Check(c.data) == nil { // the file may have changed again
				return c.data
			}
			return pb.bases.AnyText(c.path, content, size)
		},
		InCopy: func(content merkle.Hash) bool { return len(pb.copiesWith(c.path, content)) > 0 },
	})
}

// copiesWith returns the unmodified conflict copies of a file that have a content.
func (pb *publisher) copiesWith(path string, content merkle.Hash) (copies []string) {
	dir, _ := merkle.SplitPath(path)
	for name, e := range pb.tree.Children(dir) {
		if e.Live() && e.Content == content && merkle.Join(dir, name) == reconcile.ConflictPath(path, e) {
			copies = append(copies, merkle.Join(dir, name))
		}
	}
	return copies
}

// dropContinuedCopies moves the conflict copy of a version to the history, after its author has saved the next one on
// top of it. Without the conflict, that save would have replaced it too.
func (pb *publisher) dropContinuedCopies(path string, madeOn merkle.Hash) {
	if !pb.editors.WasLastHere(path, madeOn) {
		return
	}
	for _, file := range pb.copiesWith(path, madeOn) {
		info, err := pb.root.Lstat(file)
		isAsSynced := err == nil && folder.SameDisk(pb.catalog.CurrentDisk(file), info) &&
			!pb.at(file).is(mustScan|beingRead|changedHere|onHold|inbound)
		if pb.tree.Get(file).Version.Author != pb.self || !isAsSynced || pb.mountView.probe().Check(file) != nil {
			continue
		}
		if err := pb.placer.ToHistory(file); err != nil {
			pb.log.Debug("an outdated conflict copy stays", "path", file, "cause", err)
			continue
		}
		pb.log.Info("moved a conflict copy to the history: a later save includes it", "path", file)
		pb.paths.mark(file, approved) // its deletion is no part of a burst
		pb.markForScan(file)
	}
}
