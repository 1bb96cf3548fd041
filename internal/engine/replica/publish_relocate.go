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

// This file carries out a move in this node's state, for local moves and for those of peers. The files on disk already
// have their new names. Each entry of the subtree gets a version at its new name and a tombstone at its old one, which
// reconcile.SubtreeMover derives. The records, the pending work, the pins and the downloads follow.

// relocate moves the entries, the records and the other state of a subtree. It announces nothing. It fills in
// op.entries and op.carried.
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
	case pb.endsSoon():
		// The process is about to exit, and the user waits for this commit.
		pb.catalog.CommitAt(time.Now())
		pb.sessions.ExpireLater(merkle.Component{Node: op.by.Node, Stamp: op.by.Stamp})
	case op.rescanned, pb.scanner.inFirstScan():
		pb.catalog.CommitAfterScan(op.to)
	}
	pb.dropRenamed(n.From, n.By.Node == pb.self, func(in *incoming) bool { return !n.SeenBy(in.theirs) })
	// If a peer's note has arrived, movesHost.Heard has already moved the pins, perhaps along later notes too.
	if heard := n.Entry != nil && op.by.Node != pb.self; !heard {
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

// A relocation is the state of moving one subtree to its new name in the tree and the records (relocate).
type relocation struct {
	op       *treeOp
	large    bool
	carrier  *reconcile.SubtreeMover
	inbound  []string // the old paths that had incoming versions
	unmapped int      // op.entries when the index was last unmapped
}

// relocateTree moves path, which may be a directory without an entry, and then everything below it.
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

// unmapIndexWhenDue releases the mapped pages of the index after each muchWork moved entries. A move reads the block
// list of each file, so the whole index would otherwise stay in memory.
func (r *relocation) unmapIndexWhenDue(x *index.Index) {
	if r.op.entries-r.unmapped >= muchWork {
		x.Unmap()
		r.unmapped = r.op.entries
	}
}

// relocatePath moves the entry, the record and the other state of a single path.
func (pb *publisher) relocatePath(op *treeOp, path string, c *reconcile.SubtreeMover) {
	newPath, carried := op.to+path[len(op.from):], c.Carry(path)
	e := pb.tree.Get(path)
	rec := pb.catalog.Record(path)
	if e.Live() && e.Kind == merkle.File && rec != nil && rec.Blocks() == nil && e.Size > 0 {
		// The index stores the block list under the old name, so the record must take it along. The list of a file that
		// is not downloaded may be outdated, and is checked first.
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
			// The second read that was planned for the old name would find no file.
			pb.scanner.readOnceMore(newPath, rec.Disk())
		}
		if op.rescanned && pb.tick.Racy(rec.Disk()) {
			// The event of a recent write names the old path, and a scan could miss the write by its timestamps.
			rec.MarkForReread(catalog.Written)
		}
		pb.catalog.SetRecord(newPath, rec)
		pb.catalog.SetRecord(path, new(catalog.Record))
		pb.ownWrites.Drop(path)
		pb.markChanged(newPath)
		pb.markChanged(path)
	}
	pb.relocateState(path, newPath)
}

// relocateBundles is the shortcut of relocatePath for the plain files in dir. It moves them in bundles, so that they
// need no state of their own. It returns the names of the files that it has moved, and the caller moves the others.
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
					rec.SetBlocks(lists[i]) // This saves relocatePath a lookup.
				}
				continue
			}
			// The new versions depend only on the old version, so they are reused while that stays the same.
			if f.Version != before {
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

// movesPlainly reports whether relocateBundles may move a file: it has no pending work and need not be read again, and
// its new name is unused and not that of a conflict copy.
func (pb *publisher) movesPlainly(path, newPath string, rec *catalog.Record) bool {
	_, isCopy := reconcile.ParseCopy(newPath)
	settled := rec.FitsBundle() && !pb.tick.Racy(rec.Disk()) && !pb.tick.MayHideWrite(rec.Disk()) && !pb.reread.Has(path, reread.Any)
	// A file that has replaced a directory still has tombstones below it.
	alone := pb.at(path).facts == 0 && pb.tree.Below(path) == merkle.Summary{}
	return settled && !isCopy && alone && pb.isIdle(newPath, 0) && pb.tree.Kind(newPath) == 0 && !pb.catalog.HasLooseRecord(newPath)
}

// leaveTombstone replaces the entry and the record of a file that was moved in a bundle by a tombstone. The caller
// marks the path as changed.
func (pb *publisher) leaveTombstone(path string, tombstone *merkle.Entry) {
	pb.catalog.ReleaseRecord(path)
	pb.enter(path, tombstone)
	pb.ownWrites.Drop(path)
	pb.readOnly.RecordChanged(path)
	pb.own.RecordChanged(path)
	pb.checkpoints.Note(path)
	pb.noteVacated(path)
}

// withMoversGaps returns e, a version that results from a move, with its gaps: the stamps that it must not claim to
// have seen. It uses the horizon of the node that made the move, if that is known. This node's horizon may be higher,
// and both nodes must derive the same version.
func (pb *publisher) withMoversGaps(op *treeOp, old, e *merkle.Entry) *merkle.Entry {
	horizon := pb.catalog.Horizon()
	if op.note != nil && !op.note.Exact {
		horizon = op.note.Floor
	} else if op.horizon != nil {
		horizon = *op.horizon
	}
	return pb.lostVersions.WithGaps(e, op.by, lostversions.Source{Old: old}, horizon)
}

// relocateState moves to newPath what is known of path outside its entry and record: its flags, the problem of
// attributes that the disk has refused, its pending rereads and its merge bases.
func (pb *publisher) relocateState(path, newPath string) {
	pb.problem(path, "", "")
	pb.noteVacated(path)
	// This disk may be able to store the new name.
	if pb.isUnstorable(path) {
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

// followMove restarts downloads under their new names after a move. paths are the old names that had incoming versions.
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

// dropRenamed discards the incoming versions at and below name that a move has made outdated. own is true if this node
// made the move. Nothing is lost, because another comparison with each sender is scheduled. It finds the version at the
// new name if the sender has followed the move, and otherwise at the old one.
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

// postponeBatch leaves the whole batch b, which may be nil, to the next comparison, because a move has discarded one of
// its parts. The rest must not be applied alone: the discarded part may be the new name of a file that another part
// deletes.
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
