package replica

import (
	"slices"
	"time"

	"resonate/control"
	"resonate/folder"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/safety/reread"
	"resonate/replica/internal/core/state/catalog"
	"resonate/replica/internal/core/state/lineage"
)

// This file gives a moved subtree its new names in the tree and the records, whoever has moved it.

// relocate moves the entries and records of a subtree.
func (r *Replica) relocate(op *treeOp) {
	n := op.note
	if n == nil {
		n = reconcile.ExactNote(op.from, op.to, op.by)
	}
	paths := r.pathsFrom(op.from)
	if len(paths) >= muchWork && r.o.LargeMove != nil {
		r.o.LargeMove()
	}
	if op.noted {
		r.sessions.UnqueueMoved(paths)
	}
	r.notes.Carry(n, func(c *reconcile.Carrier) {
		bundled := make(map[string]bool, len(paths))
		for _, path := range paths {
			if bundled[path] {
				continue
			}
			isDir := r.tree.Kind(path) == merkle.Dir
			if r.relocatePath(op, path, c); isDir && c.IsExact() && r.allows(bundleMoved, path) {
				r.relocateBundles(op, path, c, bundled)
			}
		}
	})
	switch {
	case op.entries < largeTree:
	case r.endsSoon(): // the user waits for that commit
		r.catalog.CommitAt(time.Now())
		r.sessions.ExpireLater(merkle.Component{Node: op.by.Node, Stamp: op.by.Stamp})
	case op.rescanned, r.inFirstScan():
		r.catalog.CommitAfterScan(op.to)
	}
	r.dropRenamed(n)
	if heard := n.Entry != nil && op.by.Node != r.self; !heard { // else they have followed, also the later notes
		r.pins.Move(op.from, op.to, r.tree.Get(op.to).IsDir())
	}
	r.showMovedNotDownloaded(op.from, op.to)
	r.rules.Forget(op.from)
	r.rules.Forget(op.to)
	r.followMove(op, paths)
}

// pathsFrom returns the paths at and below a path, with the directories that are only implied.
func (r *Replica) pathsFrom(from string) []string {
	paths := []string{from}
	for path := range r.tree.PathsBelow(from) {
		dir := dirOf(path)
		for dir != from && r.tree.Kind(dir) == 0 && !slices.Contains(paths[max(0, len(paths)-64):], dir) { // implied
			paths = append(paths, dir)
			dir = dirOf(dir)
		}
		paths = append(paths, path)
	}
	return paths
}

func (r *Replica) relocatePath(op *treeOp, path string, c *reconcile.Carrier) {
	there, carried := op.to+path[len(op.from):], c.Carry(path)
	e := r.tree.Get(path)
	rec := r.catalog.Record(path)
	if e.Live() && e.Kind == merkle.File && rec != nil && rec.Blocks() == nil && e.Size > 0 {
		// The index has them under the old name. Those of a file that is not downloaded may be outdated.
		if list, _ := r.catalog.BlockList(path); rec.Disk().Kind != 0 || list.Root() == e.Content {
			rec.SetBlocks(list)
		}
	}
	if carried.Moved {
		carried.New = r.withMoversGaps(op, r.tree.Get(there), carried.New)
	}
	if carried.Source != nil {
		carried.Old = r.withMoversGaps(op, carried.Source, carried.Old)
	}
	if carried.New != nil {
		r.setSyncedSilently(there, carried.New)
	}
	if carried.Old != nil {
		r.setSyncedSilently(path, carried.Old)
		op.entries++
	}
	if carried.Unseen {
		op.carried = append(op.carried, reconcile.NewPath{Path: path, Entry: e})
	}
	if rec != nil && rec.Disk().Kind != 0 {
		if carried.Unseen {
			rec.SetBefore(c.Bases(path, rec.Before()))
		}
		if rec.Kind == merkle.File && r.tick.MayHideWrite(rec.Disk()) {
			r.readOnceMore(there, rec.Disk()) // that of the old name finds nothing
		}
		if op.rescanned && r.tick.Racy(rec.Disk()) {
			rec.Doubt(catalog.Written) // a scan would not find a write whose event names the old path
		}
		r.catalog.SetRecord(there, rec)
		r.catalog.SetRecord(path, new(catalog.Record))
		r.ownWrites.Drop(path)
		r.markChanged(there)
		r.markChanged(path)
	}
	r.relocateMarks(path, there)
}

// relocateBundles is relocatePath for the small plain files in a directory, which are then logged and stored as bundles
// again. It adds their old paths to done.
func (r *Replica) relocateBundles(op *treeOp, dir string, c *reconcile.Carrier, done map[string]bool) {
	newDir := op.to + dir[len(op.from):]
	for files := range slices.Chunk(r.tree.Bundle(dir), merkle.MaxBundle) {
		paths, newPaths := files.Paths(dir), files.Paths(newDir)
		lists, err := r.index.BlocksOfAll(paths)
		if err != nil {
			return
		}
		b := newBundled(len(files))
		var before, after *merkle.Version
		var tombstone *merkle.Entry
		for i, f := range files {
			path, rec := paths[i], r.catalog.Record(paths[i])
			e := f.Entry()
			if list := r.catalog.UnsavedBlocks(path, rec, &e); list != nil {
				lists[i] = list
			}
			if !r.movesPlainly(path, newPaths[i], rec) {
				if rec.HoldsSyncedFile() {
					rec.SetBlocks(lists[i]) // for relocatePath
				}
				continue
			}
			if f.Version != before { // the new versions follow from that alone
				carried := c.Carry(path)
				before, after = f.Version, &r.withMoversGaps(op, nil, carried.New).Version
				tombstone = r.withMoversGaps(op, carried.Source, carried.Old)
			}
			if f.Version = after; b.add(newPaths[i], f, rec.Disk(), lists[i], nil) {
				r.leaveTombstone(path, tombstone)
				done[path] = true
			}
		}
		if op.entries += len(b.Files); len(b.Files) > 0 {
			r.enterBundle(newDir, b, "moved", func(path string, _ *merkle.Entry) { r.own.RecordChanged(path) })
		}
	}
}

// movesPlainly reports whether nothing but its record is known of a file, and nothing at all of its new name.
func (r *Replica) movesPlainly(path, there string, rec *catalog.Record) bool {
	_, isCopy := reconcile.ParseCopy(there)
	settled := rec.FitsBundle() && !r.tick.Racy(rec.Disk()) && !r.tick.MayHideWrite(rec.Disk()) && !r.reread.Has(path, reread.Any)
	return settled && !isCopy && r.at(path).facts == 0 && r.isIdle(there, 0) && r.tree.Kind(there) == 0 && !r.catalog.HasLooseRecord(there)
}

// leaveTombstone leaves only a tombstone at the old name of such a file.
func (r *Replica) leaveTombstone(path string, tombstone *merkle.Entry) {
	r.catalog.SetRecord(path, nil)
	r.enter(path, tombstone)
	r.catalog.MarkChanged(path)
	r.ownWrites.Drop(path)
	r.marks.RecordChanged(path)
	r.own.RecordChanged(path)
	r.noteVacated(path)
}

// withMoversGaps is operation.after as it was for the mover, whose horizon may have been lower.
func (r *Replica) withMoversGaps(op *treeOp, old, e *merkle.Entry) *merkle.Entry {
	horizon := r.catalog.Horizon()
	if op.note != nil && !op.note.Exact {
		horizon = op.note.Floor
	} else if op.horizon != nil {
		horizon = *op.horizon
	}
	return r.lineage.Mark(e, op.by, lineage.Source{Old: old}, horizon)
}

// relocateMarks moves the state of a path that is not in its record.
func (r *Replica) relocateMarks(path, there string) {
	r.problem(path, "", "")
	r.noteVacated(path)
	if r.isShelved(path) { // its new name is tried
		r.dropDisk(path)
		r.paths.mark(there, leavingShelf)
		r.loop.WakeIn(0)
	}
	if p := r.at(path).refusal; p != nil {
		r.paths.setRefusal(path, nil)
		r.paths.setRefusal(there, &control.Problem{Path: there, Cause: p.Cause, Remedy: p.Remedy, Since: p.Since})
	}
	r.reread.Move(path, there)
	if p := r.at(path); p.is(mustScan) {
		r.paths.setMustScan(there, p.asEvent)
	}
	for _, f := range [...]fact{mustFetch, deletePending, deleterAway, mtimeDue, leftBehind} {
		if r.at(path).is(f) {
			r.paths.unmark(path, f)
			r.paths.mark(there, f)
		}
	}
	r.bases.Moved(path, there)
}

// followMove continues under their new names the downloads of paths, which a move has just taken there.
func (r *Replica) followMove(op *treeOp, paths []string) {
	r.earlyReaders.Move(op.from, op.to)
	for _, path := range paths {
		if !r.catalog.Scanned() || !r.at(path).is(inbound) {
			continue
		}
		switch there := op.to + path[len(op.from):]; {
		case r.lacksFile(there), r.isNotDownloaded(there):
			r.endDownload(path)
			r.fetchAbsent(there)
		case r.catalog.Presence(there) == catalog.Missing:
			r.fetchAbsent(there)
		}
	}
}

// dropRenamed drops the peers' versions that were on their way to a name which has just been moved. A peer that
// follows has them at the new name, and the next comparison finds them at either.
func (r *Replica) dropRenamed(n *reconcile.Note) {
	covers := folder.Below(n.From)
	for path, queue := range r.paths.queues() {
		for _, in := range queue {
			if !covers(path) || n.SeenBy(in.theirs) {
				continue
			}
			for _, p := range in.announcers() {
				in.renamed = true
				if r.sessions.Postpone(p); r.sessions.IsStore(p.ID) && n.By.Node == r.self {
					p.Close(ErrSessionOutdated)
				}
			}
			r.postponeBatch(in.inBatch)
			if b := r.at(path).staged; b != nil {
				b.spoiled = true
			}
			r.resume(path)
		}
	}
}

// postponeBatch leaves all of b, which may be nil, to the next comparison, because a move has dropped one of its parts.
// That may be the new name of a file which another part deletes.
func (r *Replica) postponeBatch(b *inBatch) {
	if b == nil || b.postponed {
		return
	}
	b.postponed = true
	for in := range b.parts {
		in.renamed = true
		r.resume(in.path)
	}
}
