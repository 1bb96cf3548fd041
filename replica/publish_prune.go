package replica

import (
	"errors"
	"io/fs"

	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/state/intent"
	"resonate/replica/internal/core/state/lineage"
)

// A deleted directory with many files leaves the tree in one step, under one lock and with one stat. If anything else
// is in progress in it, each deletion takes its own steps.

// pruneDirs publishes the deletions of such directories. The guard has passed all waiting changes.
func (r *Replica) pruneDirs() {
	if r.paths.count(changedHere) <= fewChanges || r.shelf.Folds() {
		return
	}
	var tops []string
	for path := range r.paths.with(changedHere) {
		if above := dirOf(path); !r.foundGone(above) && r.foundGone(path) && r.tree.Below(path).Files > fewChanges {
			tops = append(tops, path)
		}
	}
	for _, dir := range tops {
		r.prune(dir)
	}
}

// prune publishes the deletion of a directory with its contents, if it can.
func (r *Replica) prune(dir string) {
	if !r.mayPublishWhole(dir) {
		return
	}
	locks, ok := r.admit(forTrees, dir)
	if !ok {
		return
	}
	defer r.permits.EndUses(locks.uses)
	gone := r.plainlyGone(dir)
	if _, err := r.root.Lstat(dir); gone == nil || !errors.Is(err, fs.ErrNotExist) || r.root.At("publish") != nil {
		return
	}
	o, err := r.begin(locks.token)
	if err != nil {
		return
	}
	op := &treeOp{from: dir, state: r.tree.State(dir), by: o.by, entries: len(gone)}
	if !r.announcePruned(op) {
		return
	}
	o.silent = true
	for _, g := range gone {
		r.paths.setChange(g.path, nil)
		r.dropDisk(g.path)
		o.commit(newVersion{path: g.path, entry: o.deletion(g.synced), base: g.synced})
		r.paths.unmark(g.path, justRecorded) // nothing is left to compare
	}
	r.auditTreeOp(op, nil)
	r.resume(dir)
}

// announcePruned announces a deletion before the tree has it, so that peers need not wait. One intent covers it until
// then. It returns false if that cannot be written.
func (r *Replica) announcePruned(op *treeOp) bool {
	if len(r.peers) == 0 {
		return true
	}
	tombstone := lineage.InIntent(reconcile.Publish(r.tree.Get(op.from), nil, op.by), op.by)
	if r.catalog.WriteAhead(intent.AnnouncedRemoval(op.from, tombstone, r.catalog.CurrentDisk(op.from))) != nil {
		return false
	}
	r.announceTreeOp(op, nil)
	for _, p := range r.peers {
		r.sessions.Pump(p)
	}
	_ = r.root.At("publish.pruned") // for tests of a kill
	return true
}

// A deleted is a deleted path with its synced entry.
type deleted struct {
	path   string
	synced *merkle.Entry
}

// livePaths returns what the deletion of a directory deletes: itself, and the live paths below it.
func livePaths(tree *merkle.Tree, dir string) []deleted {
	all := []deleted{{dir, tree.Get(dir)}}
	for path, e := range tree.All(dir) {
		if e.Live() {
			all = append(all, deleted{path, e})
		}
	}
	return all
}

// plainlyGone returns the live paths of a subtree if a user has deleted them all and nothing else is pending, or nil.
func (r *Replica) plainlyGone(dir string) []deleted {
	gone := livePaths(r.tree, dir)
	for _, g := range gone {
		if c := r.at(g.path).change; !r.isOnlyChanged(g.path) || c.attrs != nil || c.cause != reconcile.Edited || c.set != nil ||
			!g.synced.Live() || !c.judged && !g.synced.IsDir() {
			return nil
		}
	}
	return gone
}

// isOnlyChanged reports whether a path has a local change, and nothing else is under way there but bookkeeping: writing
// its record, keeping its merge base, or setting its mtime. Compare isIdle.
func (r *Replica) isOnlyChanged(path string) bool {
	const chores = justRecorded | mtimeDue | mtimeSet
	return r.at(path).facts&^chores == changedHere && !r.marks.IsDue(path)
}
