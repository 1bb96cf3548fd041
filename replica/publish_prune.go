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
func (pb *publisher) pruneDirs() {
	if pb.paths.count(changedHere) <= fewChanges || pb.shelf.Folds() {
		return
	}
	var tops []string
	for path := range pb.paths.with(changedHere) {
		if above := dirOf(path); !pb.paths.foundGone(above) && pb.paths.foundGone(path) && pb.tree.Below(path).Files > fewChanges {
			tops = append(tops, path)
		}
	}
	for _, dir := range tops {
		pb.prune(dir)
	}
}

// prune publishes the deletion of a directory with its contents, if it can.
func (pb *publisher) prune(dir string) {
	if !pb.mayPublishWhole(dir) {
		return
	}
	locks, ok := pb.admit(forTrees, dir)
	if !ok {
		return
	}
	defer pb.permits.EndUses(locks.uses)
	gone := pb.plainlyGone(dir)
	if _, err := pb.root.Lstat(dir); gone == nil || !errors.Is(err, fs.ErrNotExist) || pb.root.At("publish") != nil {
		return
	}
	o, err := pb.begin(locks.token)
	if err != nil {
		return
	}
	op := &treeOp{from: dir, state: pb.tree.State(dir), by: o.by, entries: len(gone)}
	if !pb.announcePruned(op) {
		return
	}
	o.silent = true
	for _, g := range gone {
		pb.paths.setChange(g.path, nil)
		pb.dropDisk(g.path)
		o.commit(newVersion{path: g.path, entry: o.deletion(g.synced), base: g.synced})
		pb.paths.unmark(g.path, justRecorded) // nothing is left to compare
	}
	pb.auditTreeOp(op, nil)
	pb.resume(dir)
}

// announcePruned announces a deletion before the tree has it, so that peers need not wait. One intent covers it until
// then. It returns false if that cannot be written.
func (pb *publisher) announcePruned(op *treeOp) bool {
	if len(pb.peers) == 0 {
		return true
	}
	tombstone := lineage.InIntent(reconcile.Publish(pb.tree.Get(op.from), nil, op.by), op.by)
	if pb.catalog.WriteAhead(intent.AnnouncedRemoval(op.from, tombstone, pb.catalog.CurrentDisk(op.from))) != nil {
		return false
	}
	pb.announceTreeOp(op, nil)
	for _, p := range pb.peers {
		pb.sessions.Pump(p)
	}
	_ = pb.root.At("publish.pruned") // for tests of a kill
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
func (pb *publisher) plainlyGone(dir string) []deleted {
	gone := livePaths(pb.tree, dir)
	for _, g := range gone {
		if c := pb.at(g.path).change; !pb.isOnlyChanged(g.path) || c.attrs != nil || c.cause != reconcile.Edited || c.set != nil ||
			!g.synced.Live() || !c.judged && !g.synced.IsDir() {
			return nil
		}
	}
	return gone
}

// isOnlyChanged reports whether a path has a local change, and nothing else is under way there but bookkeeping: writing
// its record, keeping its merge base, or setting its mtime. Compare isIdle.
func (pb *publisher) isOnlyChanged(path string) bool {
	const chores = justRecorded | mtimeDue | mtimeSet
	return pb.at(path).facts&^chores == changedHere && !pb.readOnly.IsDue(path)
}
