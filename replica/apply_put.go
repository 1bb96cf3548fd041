package replica

import (
	"errors"
	"syscall"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/internal/sys/errkind"
	"resonate/merkle"
	"resonate/replica/internal/core/disk/placer"
	"resonate/replica/internal/core/state/catalog"
	"resonate/replica/internal/core/state/intent"
)

// This file is the replica's side of package placer: what it expects at a path, and how it records the result. It
// serves peers' versions, uploads, merges and repairs alike.

// newPut describes the change of a path to e. content may be nil. over is the local change on disk, which e includes,
// or nil.
func (r *Replica) newPut(path string, e *merkle.Entry, content *placer.Content, over *change) placer.Put {
	mine, held := r.tree.Get(path), r.at(path).held
	put := placer.Put{Change: intent.Change{Path: path, Entry: e}, Content: content, Expect: r.catalog.LastDisk(path)}
	put.HasOld = !r.at(path).is(onHold) && r.catalog.CurrentDisk(path).Kind != 0 && mine.Live()
	if content != nil {
		put.Blocks = content.Blocks()
	}
	if mine != nil {
		put.Old = mine.Content
	}
	switch {
	case over != nil:
		put.Expect, put.Old = over.disk, over.attrs.Content
	case held != nil:
		put.Expect = r.folder.DiskAt(path)
		if held.Reverting && held.attrs != nil && put.Expect.Kind == merkle.File && held.disk.Kind == merkle.File {
			// So that an edit since asUndone is detected, also if it has left the size and the times as they were.
			put.Expect, put.Old, put.HasOld = held.disk, held.attrs.Content, true
		}
	}
	put.InPlace = put.Action() == placer.Swap && r.sameOnDisk(path, e, over) && !r.partsFrom(path, e)
	return put
}

// sameOnDisk reports whether a path holds the content of e already.
func (r *Replica) sameOnDisk(path string, e *merkle.Entry, over *change) bool {
	if r.at(path).held != nil {
		return r.holdsContent(path, e)
	}
	if over != nil {
		return over.attrs.Content == e.Content
	}
	mine := r.tree.Get(path)
	return mine != nil && r.catalog.CurrentDisk(path).Kind == e.Kind && merkle.SameContent(mine, e)
}

// putMetadata gives the file at path, which has the content of e, the metadata of e. over is as for newPut.
func (r *Replica) putMetadata(path string, e *merkle.Entry, over *change) error {
	put := r.newPut(path, e, nil, over)
	put.InPlace = true
	return r.put(put)
}

// put carries out a put in this turn, and waits for its flush. What it displaces goes to the history.
func (r *Replica) put(put placer.Put) error {
	p, ready, err := r.preparePut(put, r.flushNow)
	if !ready {
		return err
	}
	return r.commitPut(&p, func(d placer.Displaced) { r.keepDisplaced(d) })
}

// preparePut logs the intent of a put, and calls flush if it needs one. ready reports whether it may be committed now.
func (r *Replica) preparePut(put placer.Put, flush flushFunc) (p placer.Prepared, ready bool, err error) {
	if err := r.checkPut(&put); err != nil {
		return placer.Prepared{Put: put}, false, err
	}
	switch path := put.Path; put.Action() {
	case placer.Remove:
		if put.Away == "" {
			put.Away = r.tempAt(path)
		}
	case placer.RemoveDir:
		if stays, err := r.emptyDir(path, put.Entry); stays || err != nil {
			return placer.Prepared{Put: put}, err == nil, err
		}
	case placer.SetMetadata:
		if put.Entry.IsDir() {
			r.paths.unmark(path, deletePending)
			break
		}
		r.marks.UndoAt(path)
		if h := r.at(path).held; h != nil && !h.keepBlocks {
			put.Blocks = h.blocks
		}
	}
	if p, err = r.placer.Prepare(put); err != nil || !p.NeedsFlush() {
		return p, err == nil, err
	}
	ready, err = flush(p.Content)
	return p, ready, err
}

// commitPut changes the path on disk, and updates its record. It passes a displaced file to keep. A new inode inherits
// its directory's group.
func (r *Replica) commitPut(p *placer.Prepared, keep func(placer.Displaced)) error {
	before := r.catalog.LastDisk(p.Path).Inode
	err := r.commitSteps(p, keep)
	if errkind.Is(err, syscall.EXDEV) {
		if err = r.prepareAcrossDevices(p, err); err == nil {
			err = r.commitSteps(p, keep)
		}
	}
	if now := r.catalog.CurrentDisk(p.Path); now.Kind != 0 && now.Inode != before {
		r.inheritGroup(p.Path, p.Entry)
	}
	return err
}

// commitSteps commits p. If that has only cleared the path, it replaces p by the second step, and commits that too.
func (r *Replica) commitSteps(p *placer.Prepared, keep func(placer.Displaced)) (err error) {
	switch p.Does {
	case placer.Nothing:
		r.recordUntouched(p)
	case placer.Create, placer.Swap:
		err = r.commitFile(p, keep)
	case placer.Remove:
		err = r.commitRemoval(p, keep)
	case placer.SetMetadata:
		err = r.commitMetadata(p)
	case placer.MakeDir:
		res, failed := p.Commit()
		err = r.recordNewDir(p.Path, res.Disk, failed)
	case placer.RemoveDir:
		err = r.commitDirRemoval(p)
	}
	if cleared := p.Does == placer.Remove || p.Does == placer.RemoveDir; err != nil || !cleared || !p.Entry.Live() || p.Shelved {
		return err
	}
	p.Expect = index.Disk{}
	if *p, err = r.placer.Prepare(p.Put); err != nil {
		return err
	}
	return r.commitSteps(p, keep)
}

// recordUntouched records a deletion that removes nothing.
func (r *Replica) recordUntouched(p *placer.Prepared) {
	path := p.Path
	if p.Expect.Kind == merkle.Dir {
		r.deferDeletion(path, p.Expect)
		return
	}
	if r.hasLive(path) { // a directory whose name this disk cannot store
		r.paths.mark(path, deletePending)
	}
	r.showMovedNotDownloaded(path, r.arrivedAs(path, p.Entry))
	if r.isShelved(path) || r.catalog.CurrentDisk(path).Kind != 0 { // it had gone already
		r.dropDisk(path)
	}
}

// commitFile puts a file or symlink in place.
func (r *Replica) commitFile(p *placer.Prepared, keep func(placer.Displaced)) error {
	path, spare := p.Path, r.spareBlocks(&p.Put)
	before := time.Now()
	r.noteOwnWrite(path, p.Content.Disk())
	replacing := r.editors.Replacing(path, p.Content.Temp(), p.Entry, r.useOf(path))
	swapped := r.beginSwap(p)
	res, err := p.Commit()
	replacing.Done(err == nil, res.Info.Inode, res.Info.CTime)
	if swapped(err == nil); err != nil {
		return r.putFailed(path, res, err)
	}
	r.ownWrites.Renamed(path, res.Info.CTime)
	if p.Does == placer.Swap {
		r.scanNamesLeft(path)
	}
	res.Disk.Looked = lookedAfter(before)
	r.recordPlaced(&res.Disk, res.Info)
	if p.Does == placer.Swap && r.repairsDamage(path, p.Entry) {
		r.keepUsersMetadata(res.Displaced.Temp, path)
	}
	r.setDisk(path, res.Disk, p.Blocks)
	if res.Linked {
		r.linkedTo(p.Entry, res.Disk)
	}
	if res.Displaced.Spare = spare; p.Does == placer.Swap {
		keep(res.Displaced)
	}
	return nil
}

// commitRemoval removes a file or symlink.
func (r *Replica) commitRemoval(p *placer.Prepared, keep func(placer.Displaced)) error {
	removed := r.beginRemoval(p.Path, p.Entry)
	res, err := p.Commit()
	if removed(err == nil); err != nil {
		return r.putFailed(p.Path, res, err)
	}
	r.noteRemoved(p.Path, p.Entry)
	r.scanNamesLeft(p.Path)
	r.dropDisk(p.Path)
	keep(res.Displaced)
	return nil
}

// commitMetadata sets the metadata of a path that already has the right kind and content.
func (r *Replica) commitMetadata(p *placer.Prepared) error {
	path := p.Path
	res, err := p.Commit()
	if err != nil {
		r.recordHalfway(path, p.Expect, res.Disk)
		return r.putFailed(path, res, err)
	}
	if p.Entry.IsDir() {
		r.setDisk(path, res.Disk, nil)
		return nil
	}
	res.Disk = catalog.Doubted(res.Disk, catalog.Unread)
	rec := r.catalog.EnsureRecord(path)
	rec.SetDisk(res.Disk)
	if h := r.at(path).held; h != nil && !h.keepBlocks {
		rec.SetBlocks(h.blocks)
	}
	r.reportRefused(path, res.Disk)
	r.markChanged(path)
	for _, q := range r.recordOtherNames(path, p.Expect) {
		r.markForScan(q)
	}
	return nil
}

// recordHalfway records the mode and attributes that a failed put has changed, so that they do not look like a user's.
func (r *Replica) recordHalfway(path string, had, left index.Disk) {
	rec := r.catalog.Record(path)
	if rec == nil || rec.Kind != left.Kind || rec.Inode != left.Inode {
		return
	}
	if left.Looked != had.Looked {
		rec.SetDisk(folder.WithAttributes(rec.Disk(), left))
	}
	if left.Mode != had.Mode {
		rec.Mode = left.Mode
	}
	r.markChanged(path)
}

// putFailed scans what a user has changed while the placer worked at path, and returns the error for the caller.
func (r *Replica) putFailed(path string, res placer.Result, err error) error {
	if errors.Is(err, placer.ErrOccupied) {
		return r.whyNotRecorded(path)
	}
	if res.Rewritten {
		r.doubtContent(path)
	}
	if res.Beside != "" {
		r.markForScan(res.Beside)
	}
	if res.Rescan {
		r.markForScan(path)
	}
	return err
}

// keepDisplaced makes a displaced file its conflict copy, and returns the stat of that, or moves it to the history.
func (r *Replica) keepDisplaced(d placer.Displaced) (info beneath.Info, copied bool) {
	r.marks.UndoAt(d.Temp)
	info, copied = r.placer.Keep(d)
	if d.CopyPath == "" {
		r.keeper.Displaced(d.Disk.Size)
	}
	return info, copied
}

// keepSuperseded moves a file that the version by replaces to the history. If it is the synced version and by has seen
// that, a lazy node keeps it only as part of its cache.
func (r *Replica) keepSuperseded(d placer.Displaced, by *merkle.Entry) {
	if r.o.CacheSize > 0 && r.at(d.Path).held == nil {
		if mine := r.tree.Get(d.Path); mine.Live() && by.Version.Vector.Covers(mine.Version.Vector) {
			defer func(from time.Time) { r.keeper.Replaced(from, time.Now()) }(time.Now())
		}
	}
	r.keepDisplaced(d)
}

// repairsDamage reports whether e is the synced version of path, and replaces a file that may be damaged.
func (r *Replica) repairsDamage(path string, e *merkle.Entry) bool {
	h := r.at(path).held
	return h != nil && h.Reason == index.HeldDamaged && merkle.SameEntry(r.tree.Get(path), e)
}

// keepUsersMetadata copies the mode and attributes that a user set on the damaged file at temp to the repaired one. The
// resulting event publishes them like any change.
func (r *Replica) keepUsersMetadata(temp, path string) {
	recorded, damaged := r.catalog.CurrentDisk(path), r.folder.DiskAt(temp)
	if recorded.Kind != merkle.File || damaged.Kind != merkle.File || damaged.MTime != recorded.MTime ||
		damaged.Mode == recorded.Mode && damaged.XattrHash == recorded.XattrHash {
		return
	}
	r.ownWrites.Drop(path)
	list, _, err := r.root.Xattrs(temp)
	if err == nil {
		_, err = r.root.SetXattrs("apply.xattrs", path, list)
	}
	if err = errors.Join(err, r.root.Chmod("apply.chmod", path, damaged.Mode)); err != nil {
		r.log.Warn("the repaired file has its earlier mode or attributes", "path", path, "cause", err)
	}
}

// applyInTree makes e the synced entry without changing the disk. If e is nil, the old entry stays.
func (r *Replica) applyInTree(in *incoming, e *merkle.Entry) {
	switch {
	case e != nil:
		r.auditIncoming(in, e)
		r.splits.Joining(in.path, in.theirs, e)
		r.setSynced(in.path, e, in.source(e))
	case in.dirMTime != 0 && r.tree.Get(in.path).IsDir() && !r.catalog.Seen().Covers(in.theirs.Version.Vector):
		r.noteDirMTime(in.path, in.dirMTime)
	}
}
