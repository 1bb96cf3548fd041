package replica

import (
	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/editors"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/text/textmerge"
)

// A program may load a file, and save it after a peer's version has replaced it on disk. That save looks like an edit
// of the peer's version, but would silently undo it. This file detects two kinds of these saves, with package editors:
//
//	concurrent  The save is known not to have seen the synced version, for example because it was under way
//	            when that version arrived. The two are merged, or both kept.
//	stale       The save's text, or the file's access times, show that it was made on an earlier version.
//	            It keeps the name, and the synced version becomes a conflict copy.
//
// publisher.publish acts on the result, and docs/dev/files.md has the rules.

// isConcurrentSave reports whether a change was made without knowledge of the synced version of its path.
func (pb *publisher) isConcurrentSave(c *change) bool {
	synced := pb.tree.Get(c.path)
	_, savedUnseen := pb.staleSaveBase(c)
	return savedUnseen || reconcile.Unseen(synced, pb.catalog.CurrentDisk(c.path).Kind, c.attrs) ||
		c.attrs != nil && pb.closeToOpen.Unseen(c.path) && reconcile.Destroys(synced, c.attrs)
}

// staleSaveBase reports in unseen whether c is a save that was under way when the synced version arrived, or the
// deletion of one. opened is the version that the program had loaded, or nil if that is not known.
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
	// The file may be a finished document that the user has moved here: it had another name, or no daemon saw it being
	// written.
	mayBeFinished := c.renamed || c.trigger == changecheck.ByScan
	return nil, recorded.Kind == merkle.File && pb.editors.WasWrittenAcross(c.path, c.disk, recorded, mayBeFinished)
}

// isStale reports whether c is a stale save: a program that does not keep the file open has made it on an earlier
// version than the synced one. madeOn is the content of that earlier version.
func (pb *publisher) isStale(c *change) (madeOn merkle.Hash, stale bool) {
	synced := pb.tree.Get(c.path)
	if c.attrs == nil || c.attrs.Kind != merkle.File || c.cause != reconcile.Edited || !reconcile.Destroys(synced, c.attrs) {
		return madeOn, false
	}
	return pb.editors.IsStale(editors.Save{
		Path: c.path, Disk: c.disk, Content: c.attrs.Content, Reported: c.trigger == changecheck.ByEvent,
		Synced: func() merkle.BlockList { return pb.catalog.BlocksOf(c.path, synced.Content) },
		Text: func(content merkle.Hash, size int64) []byte {
			// Prefer the bytes that were read with the change, because the file may have changed again since.
			if content == c.attrs.Content && c.data != nil && textmerge.Check(c.data) == nil {
				return c.data
			}
			return pb.bases.AnyText(c.path, content, size)
		},
		InCopy: func(content merkle.Hash) bool { return len(pb.copiesWith(c.path, content)) > 0 },
	})
}

// copiesWith returns the paths of the unmodified conflict copies of path that have the given content.
func (pb *publisher) copiesWith(path string, content merkle.Hash) (copies []string) {
	dir, _ := merkle.SplitPath(path)
	for name, e := range pb.tree.Children(dir) {
		if e.Live() && e.Content == content && merkle.Join(dir, name) == reconcile.ConflictPath(path, e) {
			copies = append(copies, merkle.Join(dir, name))
		}
	}
	return copies
}

// dropContinuedCopies moves to the history the conflict copies of this node's own version with the content madeOn,
// after a save on top of that version was published. Without the conflict, the save would have replaced that version
// too. An editor that never reloads would otherwise leave one more copy with each save.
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
		pb.paths.mark(file, approved) // This deletion must not count towards a burst.
		pb.markForScan(file)
	}
}
