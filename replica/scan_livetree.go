package replica

import (
	"time"

	"resonate/merkle"
	"resonate/watcher"
)

// The watcher reports the rename of a large directory by its two names, and asks for a scan of the new one when that is
// watched. If the move is published before anything else happens, the files in it never become changes. Otherwise they
// are found missing after all, and their deletions wait for a scan, as after lost events.

// An unlistedTree is such a rename whose old name is found missing, and not yet what was below it.
type unlistedTree struct {
	watcher.Rename // zero: there is none
	since          time.Time
}

// observeMovedTree is called first with each batch of events. It reports whether it has handled all of the batch.
func (r *Replica) observeMovedTree(b watcher.Batch) (handled bool) {
	if len(b.Paths)+len(b.Rescan) > 0 {
		r.listTree()
	}
	from, to := b.Tree.From, b.Tree.To
	if from == "" {
		return false
	}
	r.evidence.MissingBelow(to)
	r.movedTree = unlistedTree{b.Tree, time.Now()}
	_, err := r.root.Lstat(from)
	alone := len(b.Paths) == 2 && len(b.Rescan)+r.moves.Len()+r.scans == 0
	if !alone || !r.isAbsent(from, err) || r.catalog.CurrentDisk(from).Kind != merkle.Dir || !r.allows(moveUnlisted, from) {
		r.listTree()
		return false
	}
	defer r.evidence.UseScan(true)()
	r.missing(from, false)
	r.scanPath(to, true)
	if m := r.moves.Leaving(from); m != nil {
		m.Unlisted = true
	}
	r.tendUnlisted(time.Now())
	return true
}

// tendUnlisted lists the tree unless its move is about to be published. It must be called before each flush.
func (r *Replica) tendUnlisted(now time.Time) {
	if r.movedTree.From == "" {
		return
	}
	if left := maxTreeMoveWait - now.Sub(r.movedTree.since); left > 0 && r.moves.Leaving(r.movedTree.From) != nil {
		r.loop.WakeIn(left)
		return
	}
	r.listTree()
}

// listTree finds the contents of the tree missing, unless they were moved in the tree.
func (r *Replica) listTree() {
	t := r.movedTree
	if r.movedTree = (unlistedTree{}); t.From == "" || r.catalog.CurrentDisk(t.From).Kind != merkle.Dir {
		return
	}
	if m := r.moves.Leaving(t.From); m != nil {
		m.Unlisted = false
	}
	defer r.evidence.UseScan(true)()
	r.evidence.MissingBelow(t.To)
	r.startScan(t.To, false)
	r.scanPath(t.From, true)
}
