package replica

import (
	"resonate/merkle"
	"resonate/reconcile"
)

// unseenHere reports whether a change was made without knowledge of the synced version of its path.
func (r *Replica) unseenHere(c *change) bool {
	synced := r.tree.Get(c.path)
	_, savedUnseen := r.savedOn(c)
	return savedUnseen || reconcile.Unseen(synced, r.catalog.CurrentDisk(c.path).Kind, c.attrs) ||
		c.attrs != nil && r.expected.Unseen(c.path) && reconcile.Destroys(synced, c.attrs)
}

// savedOn reports whether a program has saved a change without seeing the synced version. It returns the version that
// the program had, if that is known.
func (r *Replica) savedOn(c *change) (opened *merkle.Entry, unseen bool) {
	if c.attrs == nil {
		return r.editors.RemovedAfterSave(c.path)
	}
	synced := r.tree.Get(c.path)
	if c.attrs.Kind != merkle.File || !reconcile.Destroys(synced, c.attrs) {
		return nil, false
	}
	blocks := func() merkle.BlockList { return r.catalog.BlocksOf(c.path, synced.Content) }
	if opened, unseen := r.editors.MadeOn(c.path, c.disk, blocks); unseen {
		return opened, true
	}
	recorded := r.catalog.CurrentDisk(c.path)
	mayBeFinished := c.renamed || c.scan // it had a name of its own, or no daemon has seen it
	return nil, recorded.Kind == merkle.File && r.editors.WasWrittenAcross(c.path, c.disk, recorded, mayBeFinished)
}
