package replica

import (
	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/editors"
	"resonate/internal/reconcile"
	"resonate/merkle"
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

// isStale reports whether a program that keeps no file open has saved a change on the version before the synced one.
func (pb *publisher) isStale(c *change) bool {
	synced := pb.tree.Get(c.path)
	if c.attrs == nil || c.attrs.Kind != merkle.File || c.cause != reconcile.Edited || !reconcile.Destroys(synced, c.attrs) {
		return false
	}
	return pb.editors.IsStale(editors.Save{
		Path: c.path, Disk: c.disk, Content: c.attrs.Content,
		Synced: func() merkle.BlockList { return pb.catalog.BlocksOf(c.path, synced.Content) },
		Text:   func(content merkle.Hash, size int64) []byte { return pb.bases.AnyText(c.path, content, size) },
	})
}
