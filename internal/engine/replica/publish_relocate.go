package replica

import (
	"iter"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/safety/reread"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/lostversions"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file gives a moved subtree its new names in the tree and the records, whoever has moved it.

// relocate moves the entries and records of a subtree.
func (pb *publisher) relocate(op *treeOp) {
	n := op.note
	if n == nil {
		n = reconcile.ExactNote(op.from, op.to, op.by)
	}
	below := pb.tree.Below(op.from)
	r := relocation{op: op, large: below.Files+below.Dirs+below.Symlinks+below.Tombstones >= muchWork}
	if r.large && pb.o.LargeMove != nil {
		pb.o.LargeMove()
	}
	if op.noted {
		pb.sessions.UnqueueMoved(pathsFrom(pb.tree, op.from))
	}
	pb.notes.Carry(n, func(c *reconcile.SubtreeMover) {
		r.carrier = c
		pb.relocateTree(&r, op.from)
	})
	switch {
	case op.entries < largeTree:
	case pb.endsSoon(): // the user waits for that commit
		pb.catalog.CommitAt(time.Now())
		pb.sessions.ExpireLater(merkle.Component{Node: op.by.Node, Stamp: op.by.Stamp})
	case op.rescanned, pb.scanner.inFirstScan():
		pb.catalog.CommitAfterScan(op.to)
	}
	pb.dropRenamed(n.From, n.By.Node == pb.self, func(in *incoming) bool { return !n.SeenBy(in.theirs) })
	if heard := n.Entry != nil && op.by.Node != pb.self; !heard { // else they have followed, also the later notes
		pb.pins.Move(op.from, op.to, pb.tree.Get(op.to).IsDir())
	}
	pb.mountView.showMovedNotDownloaded(op.from, op.to)
	pb.rules.Forget(op.from)
	pb.rules.Forget(op.to)
	pb.followMove(op, r.inbound)
}

// pathsFrom yields a path, and those of the entries below it.
func pathsFrom(t *merkle.Tree, from string) iter.Seq[string] {
	return func(yield func(string) bool) {
		if yield(from) {
			t.PathsBelow(from)(yield)
		}
	}
}

// A relocation is the state of one call of relocate.
type relocation struct {
	op       *treeOp
	large    bool
	carrier  *reconcile.SubtreeMover
	inbound  []string // the old paths to which versions were on their way
	unmapped int      // op.entries when the index was last unmapped
}

// relocateTree moves a path, which may be a directory that is only implied, and then all below it. The new names are
// elsewhere, so it need not list the old ones beforehand.
func (pb *publisher) relocateTree(r *relocation, path string) {
	if pb.at(path).is(inbound) {
		r.inbound = append(r.inbound, path)
	}
	isDir := pb.tree.Kind(path) == merkle.Dir
	pb.relocatePath(r.op, path, r.carrier)
	r.unmapIndexWhenDue(pb.index)
	var bundled []string
	if isDir && r.carrier.IsExact() && pb.allows(bundleMoved, path) {
		bundled = pb.relocateBundles(r, path)
		slices.Sort(bundled)
	}
	var others []string
	for name := range pb.tree.Names(path) {
		if _, done := slices.BinarySearch(bundled, name); !done {
			others = append(others, name)
		}
	}
	for _, name := range others {
		pb.relocateTree(r, merkle.Join(path, name))
	}
	if r.large && isDir {
		pb.tree.FoldTombstones(path)
	}
}

// unmapIndexWhenDue keeps the index from becoming resident as a whole, while a move reads the block lists of its files.
func (r *relocation) unmapIndexWhenDue(x *index.Index) {
	if r.op.entries-r.unmapped >= muchWork {
		x.Unmap()
		r.unmapped = r.op.entries
	}
}

func (pb *publisher) relocatePath(op *treeOp, path string, c *reconcile.SubtreeMover) {
	newPath, carried := op.to+path[len(op.from):], c.Carry(path)
	e := pb.tree.Get(path)
	rec := pb.catalog.Record(path)
	if e.Live() && e.Kind == merkle.File && rec != nil && rec.Blocks() == nil && e.Size > 0 {
		// The index has them under the old name. Those of a file that is not downloaded may be outdated.
		if list, _ := pb.catalog.BlockList(path); rec.Disk().Kind != 0 || list.Root() == e.Content {
			rec.SetBlocks(list)
		}
	}
	if carried.Moved {
		carried.New = pb.withMoversGaps(op, pb.tree.Get(newPath), carried.New)
	}
	if carried.Source != nil {
		carried.Old = pb.withMoversGaps(op, carried.Source, carried.Old)
	}
	if carried.New != nil {
		pb.setSyncedSilently(newPath, carried.New)
	}
	if carried.Old != nil {
		pb.setSyncedSilently(path, carried.Old)
		op.entries++
	}
	if carried.Unseen {
		op.carried = append(op.carried, reconcile.NewPath{Path: path, Entry: e})
	}
	if rec != nil && rec.Disk().Kind != 0 {
		if carried.Unseen {
			rec.SetBefore(c.Bases(path, rec.Before()))
		}
		if rec.Kind == merkle.File && pb.tick.MayHideWrite(rec.Disk()) {
			pb.scanner.readOnceMore(newPath, rec.Disk()) // that of the old name finds nothing
		}
		if op.rescanned && pb.tick.Racy(rec.Disk()) {
			rec.MarkForReread(catalog.Written) // a scan would not find a write whose event names the old path
		}
		pb.catalog.SetRecord(newPath, rec)
		pb.catalog.SetRecord(path, new(catalog.Record))
		pb.ownWrites.Drop(path)
		pb.markChanged(newPath)
		pb.markChanged(path)
	}
	pb.relocateState(path, newPath)
}

// relocateBundles is relocatePath for the plain files in a directory, which get no state of their own. The small ones
// are logged and stored as bundles again. It returns the names of all that it has moved.
func (pb *publisher) relocateBundles(r *relocation, dir string) (done []string) {
	op, c := r.op, r.carrier
	newDir := op.to + dir[len(op.from):]
	for files := range pb.tree.PlainFiles(dir) {
		paths, newPaths := files.Paths(dir), files.Paths(newDir)
		lists, err := pb.index.BlocksOfAll(paths)
		if err != nil {
			return done
		}
		b := newBundled(len(files))
		if files[0].Size > merkle.MinBlock {
			b.Bundle = index.NewLooseBundle(len(files))
		}
		var before, after *merkle.Version
		var tombstone *merkle.Entry
		for i, f := range files {
			path, rec := paths[i], pb.catalog.Record(paths[i])
			e := f.Entry()
			if list := pb.catalog.UnsavedBlocks(path, rec, &e); list != nil {
				lists[i] = list
			}
			if !pb.movesPlainly(path, newPaths[i], rec) {
				if rec.HoldsSyncedFile() {
					rec.SetBlocks(lists[i]) // for relocatePath
				}
				continue
			}
			if f.Version != before { // the new versions follow from that alone
				carried := c.Carry(path)
				before, after = f.Version, &pb.withMoversGaps(op, nil, carried.New).Version
				tombstone = pb.withMoversGaps(op, carried.Source, carried.Old)
			}
			if f.Version = after; b.add(newPaths[i], f, rec.Disk(), lists[i], nil) {
				pb.leaveTombstone(path, tombstone)
				pb.bases.Moved(path, newPaths[i])
				pb.checkpoints.Note(newPaths[i])
			}
		}
		if op.entries += len(b.Files); len(b.Files) > 0 {
			names := pb.enterBundle(newDir, b, "moved", func(path string, _ *merkle.Entry) { pb.own.RecordChanged(path) }).Names()
			pb.catalog.MarkNamesChanged(dir, names)
			done = append(done, names...)
		}
		r.unmapIndexWhenDue(pb.index)
	}
	return done
}

// movesPlainly reports whether nothing but its record is known of a file, and nothing at all of its new name.
func (pb *publisher) movesPlainly(path, newPath string, rec *catalog.Record) bool {
	_, isCopy := reconcile.ParseCopy(newPath)
	settled := rec.FitsBundle() && !pb.tick.Racy(rec.Disk()) && !pb.tick.MayHideWrite(rec.Disk()) && !pb.reread.Has(path, reread.Any)
	alone := pb.at(path).facts == 0 && pb.tree.Below(path) == merkle.Summary{} // it may have replaced a directory
	return settled && !isCopy && alone && pb.isIdle(newPath, 0) && pb.tree.Kind(newPath) == 0 && !pb.catalog.HasLooseRecord(newPath)
}

// leaveTombstone leaves only a tombstone at the old name of such a file. The caller marks the path as changed.
func (pb *publisher) leaveTombstone(path string, tombstone *merkle.Entry) {
	pb.catalog.ReleaseRecord(path)
	pb.enter(path, tombstone)
	pb.ownWrites.Drop(path)
	pb.readOnly.RecordChanged(path)
	pb.own.RecordChanged(path)
	pb.checkpoints.Note(path)
	pb.noteVacated(path)
}

// withMoversGaps is operation.after as it was for the mover, whose horizon may have been lower.
func (pb *publisher) withMoversGaps(op *treeOp, old, e *merkle.Entry) *merkle.Entry {
	horizon := pb.catalog.Horizon()
	if op.note != nil && !op.note.Exact {
		horizon = op.note.Floor
	} else if op.horizon != nil {
		horizon = *op.horizon
	}
	return pb.lostVersions.WithGaps(e, op.by, lostversions.Source{Old: old}, horizon)
}

// relocateState moves the state of a path that is not in its record.
func (pb *publisher) relocateState(path, newPath string) {
	pb.problem(path, "", "")
	pb.noteVacated(path)
	if pb.isUnstorable(path) { // its new name is tried
		pb.dropDisk(path)
		pb.paths.mark(newPath, becomingStorable)
		pb.loop.WakeIn(0)
	}
	if p := pb.at(path).refusal; p != nil {
		pb.paths.setRefusal(path, nil)
		pb.paths.setRefusal(newPath, &control.Problem{Path: newPath, Cause: p.Cause, Remedy: p.Remedy, Since: p.Since})
	}
	pb.reread.Move(path, newPath)
	if p := pb.at(path); p.is(mustScan) {
		pb.paths.setMustScan(newPath, p.trigger)
	}
	for _, f := range [...]pathFlag{mustFetch, deletePending, deleterAway, mtimeDue, keptNonEmpty} {
		if pb.at(path).is(f) {
			pb.paths.unmark(path, f)
			pb.paths.mark(newPath, f)
		}
	}
	pb.bases.Moved(path, newPath)
}

// followMove continues under their new names the downloads of paths, which a move has just taken there.
func (pb *publisher) followMove(op *treeOp, paths []string) {
	pb.mountView.earlyReaders.Move(op.from, op.to)
	for _, path := range paths {
		if !pb.catalog.Scanned() || !pb.at(path).is(inbound) {
			continue
		}
		switch newPath := op.to + path[len(op.from):]; {
		case pb.lacksFile(newPath), pb.isNotDownloaded(newPath):
			pb.mountView.endDownload(path)
			pb.backlog.fetchAbsent(newPath)
		case pb.catalog.Presence(newPath) == catalog.Missing:
			pb.backlog.fetchAbsent(newPath)
		}
	}
}

// dropRenamed drops the peers' outdated versions that were on their way to a name which has been moved, by this node if
// own is set. A peer that follows has them at the new name, and the next comparison finds them at either.
func (pb *publisher) dropRenamed(name string, own bool, outdated func(*incoming) bool) {
	covers := folder.Below(name)
	for path, queue := range pb.paths.queues() {
		for _, in := range queue {
			if !covers(path) || !outdated(in) {
				continue
			}
			for _, p := range in.announcers() {
				in.renamed = true
				if pb.sessions.Postpone(p); pb.sessions.IsStore(p.ID) && own {
					p.Close(ErrSessionOutdated)
				}
			}
			pb.postponeBatch(in.inBatch)
			if b := pb.at(path).staged; b != nil {
				b.spoiled = true
			}
			pb.resume(path)
		}
	}
}

// postponeBatch leaves all of b, which may be nil, to the next comparison, because a move has dropped one of its parts.
// That may be the new name of a file which another part deletes.
func (pb *publisher) postponeBatch(b *inBatch) {
	if b == nil || b.postponed {
		return
	}
	b.postponed = true
	for in := range b.parts {
		in.renamed = true
		pb.resume(in.path)
	}
}
