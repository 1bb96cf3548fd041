package replica

import (
	"slices"
	"time"

	"resonate/internal/engine/peers/fetcher"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A program in the mount may want to rename or delete a file whose newest version is still being transferred. It should
// not have to wait for a large download, since it needs only the entry. So the node "takes the entry": it puts the
// version into the tree without its content. This happens on any node with a mount, lazy or not.
//
// The file then counts as not downloaded (lazy_placeholders.go). Its download continues as that of a synced version
// which the disk lacks, also after a restart. An older version stays in the plain folder meanwhile, and its presence is
// catalog.Behind.

// takeEntryAfter is how long a version must have been queued before it may enter the tree without its content, so that
// a program in the mount can rename or delete it. Most versions arrive sooner.
const takeEntryAfter = 250 * time.Millisecond

// maySupply reports whether a peer is likely to send the content of e. If its writer has a session, the writer must be
// answering. Otherwise any answering peer counts.
func (lz *lazyFiles) maySupply(e *merkle.Entry, now time.Time) bool {
	if writer := lz.peers[e.Version.Origin().Node]; writer != nil {
		return !writer.Silence.Absent(now)
	}
	return anyKey(lz.peers, func(id merkle.NodeID) bool { return !lz.peers[id].Silence.Absent(now) })
}

// takeEntries puts the incoming versions of the covered paths into the tree without their contents, if they wait for
// nothing but their transfers. Programs in the mount can then rename or delete them at once.
func (lz *lazyFiles) takeEntries(covers func(string) bool) {
	now := time.Now()
	var paths []string
	for path, p := range lz.paths.with(inbound) {
		if !covers(path) || p.is(unpublished) || lz.closeToOpen.At(path) == nil {
			continue
		}
		// A version that has only just arrived may have its content here soon.
		if now.Sub(p.first().receivedAt) >= takeEntryAfter || lz.backlog.isMetered(path) {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	for _, path := range paths {
		lz.tryTakeEntry(lz.at(path).first(), now)
	}
	lz.closeToOpen.Update()
}

// tryTakeEntry puts in, the first version of its path, into the tree without its content if that is safe, and queues
// its download. If a later version has overtaken in, it drops in instead.
func (lz *lazyFiles) tryTakeEntry(in *incoming, now time.Time) {
	if lz.o.Mode != Both || !in.awaitsBytes() || !in.standsAlone() {
		return
	}
	f := lz.backlog.facts(in.path, lz.at(in.path), now)
	// Ask what the step would be if the version were not waiting for its transfer.
	f.Incoming.Fetching, f.Incoming.Pause, f.Incoming.Awaits = false, 0, ""
	switch s := lz.planner.decide(&f, now); {
	case f.Incoming.Overtaken:
		lz.receiver.endIncoming(in)
	case s.Do == reconcile.DoFetch && s.Plan == reconcile.Plan{Entry: in.theirs} && lz.mayTakeEntry(in, &f, now):
		lz.takeEntry(in)
		lz.backlog.fetchAbsent(in.path)
	default:
		return
	}
	lz.loop.WakeIn(0)
}

// takeEntry puts a version into the tree without its content.
func (lz *lazyFiles) takeEntry(in *incoming) {
	lz.backlog.unfetch(in)
	lz.applier.applyIgnored(in, reconcile.Plan{Entry: in.theirs})
	if rec := lz.catalog.Record(in.path); rec != nil {
		rec.Ignored = false
	}
	if b := in.inBatch; b != nil {
		delete(b.parts, in)
		in.inBatch = nil
	}
	lz.receiver.endIncoming(in)
}

// isRemovable reports whether a program may delete the file that is expected at path without waiting for it. The
// version then enters the tree without its content, and is deleted in the same step.
//
// That is allowed in more cases than tryTakeEntry accepts. A file of a batch, or one with hard links, may be removed,
// because the other files end up as if it had been deleted after its arrival. A file of a database or repository may
// not. The database on this disk needs its journal until it is replaced, and a peer restores git objects that a node
// deletes before it has seen the refs.
func (lz *lazyFiles) isRemovable(path string) bool {
	p, v, now := lz.at(path), lz.closeToOpen.At(path), time.Now()
	in := p.first()
	switch {
	case lz.o.Mode != Both, in == nil, v == nil, p.is(unpublished):
		return false
	case in.theirs.Kind != merkle.File, !v.In(in.theirs), now.Sub(in.receivedAt) < takeEntryAfter:
		return false
	case in.phase != phaseQueued, in.want.State() == fetcher.Searching, in.order != nil:
		return false
	case in.inBatch != nil && (!in.inBatch.announced || in.inBatch.flushing):
		return false
	}
	f := lz.backlog.facts(path, p, now)
	f.Incoming.Fetching, f.Incoming.Pause, f.Incoming.Awaits, f.Incoming.Batch = false, 0, "", 0
	s := lz.planner.decide(&f, now)
	replaces := (s.Do == reconcile.DoFetch || s.Do == reconcile.DoPut) && s.Plan == reconcile.Plan{Entry: in.theirs}
	return replaces && lz.mayTakeEntry(in, &f, now)
}

// awaitsBytes reports whether in, which may be nil, is a file whose content has yet to come from a peer.
func (in *incoming) awaitsBytes() bool {
	return in != nil && isSingleFile(in.theirs) && int64(len(in.want.Data)) < in.theirs.Size && !in.content.Ready() &&
		in.phase == phaseQueued && in.want.State() != fetcher.Searching
}

// standsAlone reports whether no other file has to be put in place together with a version, or in order with it.
func (in *incoming) standsAlone() bool {
	otherFile := func(part *incoming) bool { return part != in && part.theirs.Live() }
	return in.order == nil && (in.inBatch == nil || in.inBatch.announced && !anyKey(in.inBatch.parts, otherFile))
}

// mayTakeEntry reports whether the peer's version in may enter the tree before its content is fetched. It must be a
// plain creation or replacement of a file, whose content is likely to come. An older file at the path must be unchanged
// and not in use.
func (lz *lazyFiles) mayTakeEntry(in *incoming, f *reconcile.Facts, now time.Time) bool {
	p := &f.LocalState
	movedFirst, _ := lz.notes.Awaited(in.path, in.theirs)
	switch {
	case in.own, f.Incoming.Followed, movedFirst != "", lz.catalog.AffectsRules(in.path), !lz.maySupply(in.theirs, now):
		return false
	case !p.DirReady, p.DirStaged, p.Refused, p.Unstorable, p.Yields, !lz.wanted(in.path):
		return false
	case p.LastWritten == 0:
		return !p.Synced.IsDir()
	case !isSingleFile(p.Synced), p.OnDisk != 0 && merkle.SameContent(p.Synced, in.theirs): // that needs no transfer
		return false
	}
	// Programs that have the older file open must see an edit of it.
	if m := lz.mountView.mount(); m != nil && reconcile.EditsInPlace(p.Synced, in.theirs) && m.IsOpen(in.path) {
		return false
	}
	return lz.applier.checkUnused(in.path, in.theirs, lz.mountView.probe()) == nil && lz.applier.verifyUnchanged(in.path, in.theirs) == nil
}

// vacate prepares the path of a file that is not downloaded for its deletion or replacement. It cancels the download,
// and moves any older version on the disk to the history.
func (lz *lazyFiles) vacate(path string) error {
	if err := lz.archiveOlder(path); err != nil {
		return err
	}
	lz.mountView.endDownload(path)
	return nil
}

// archiveOlder moves the file at path to the history, if there is one. It is for a path whose synced version is not
// downloaded, so that any file there is an older version. It fails if that file has been changed.
func (lz *lazyFiles) archiveOlder(path string) error {
	if lz.catalog.LastDisk(path).Kind == 0 {
		return nil
	}
	if err := lz.applier.verifyUnchanged(path, lz.tree.Get(path)); err != nil {
		return err
	}
	lz.readOnly.UndoAt(path)
	if err := lz.placer.Direct.ToHistory(path); err != nil {
		return err
	}
	lz.dropDisk(path)
	return nil
}
