package replica

import (
	"errors"
	"syscall"
	"time"

	"resonate/internal/engine/disk/editors"
	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/sys/errkind"
)

// A put is the change of one path on disk, which package placer carries out. This file tells the placer what to expect
// at the path, and records the result: the steps prepare and swap of apply.go. Uploads, merges and repairs use puts
// too.

// newPut describes the change on disk (the put) that gives path the entry e. content is the new file, and may be nil.
// The put expects the recorded file at path, or a held change. If e was merged from a local change, over is that
// change, and the put expects its file. Otherwise over is nil.
func (ap *applier) newPut(path string, e *merkle.Entry, content *placer.Content, over *change) placer.Put {
	mine, held := ap.tree.Get(path), ap.at(path).held
	put := placer.Put{Path: path, Entry: e, Content: content, Expect: ap.catalog.LastDisk(path)}
	put.HasOld = !ap.at(path).is(onHold) && ap.catalog.CurrentDisk(path).Kind != 0 && mine.Live()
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
		put.Expect = ap.folder.DiskAt(path)
		if held.Reverting && held.attrs != nil && put.Expect.Kind == merkle.File && held.disk.Kind == merkle.File {
			// The user may edit the file after asUndone has checked it. With the held content's hash, the placer can
			// detect that even if the size and the times are unchanged.
			put.Expect, put.Old, put.HasOld = held.disk, held.attrs.Content, true
		}
	}
	put.InPlace = put.Action() == placer.Swap && ap.sameOnDisk(path, e, over) && !ap.partsFrom(path, e)
	return put
}

// sameOnDisk reports whether a path holds the content of e already.
func (ap *applier) sameOnDisk(path string, e *merkle.Entry, over *change) bool {
	if ap.at(path).held != nil {
		return ap.holdsContent(path, e)
	}
	if over != nil {
		return over.attrs.Content == e.Content
	}
	mine := ap.tree.Get(path)
	return mine != nil && ap.catalog.CurrentDisk(path).Kind == e.Kind && merkle.SameContent(mine, e)
}

// putMetadata gives the file at path, which has the content of e, the metadata of e. over is the local change that e
// was merged from, or nil.
func (ap *applier) putMetadata(path string, e *merkle.Entry, over *change) error {
	put := ap.newPut(path, e, nil, over)
	put.InPlace = true
	return ap.put(put)
}

// put makes one change on disk, and blocks the loop while its intent and content are flushed. A replaced file goes to
// the history.
func (ap *applier) put(put placer.Put) error {
	p, ready, err := ap.preparePut(put, ap.flushNow)
	if !ready {
		return err
	}
	return ap.commitPut(&p, func(d placer.Displaced) { ap.keepDisplaced(d) })
}

// preparePut checks that a change on disk can go ahead, logs its intent, and calls flush if the intent must be durable
// first. ready reports whether the change p may be made now.
func (ap *applier) preparePut(put placer.Put, flush flushFunc) (p placer.Prepared, ready bool, err error) {
	if err := ap.checkPut(&put); err != nil {
		return placer.Prepared{Put: put}, false, err
	}
	switch path := put.Path; put.Action() {
	case placer.MakeDir, placer.Create:
		if put.Entry.Kind != merkle.File && ap.at(path).is(inbound) { // a file reserves its space before its download
			if err := ap.reservations.Take(needOf(put.Entry, 0)); err != nil {
				return placer.Prepared{Put: put}, false, err
			}
		}
	case placer.Remove:
		if put.Away == "" {
			put.Away = ap.tempAt(path)
		}
	case placer.RemoveDir:
		if stays, err := ap.prepareDirRemoval(path, put.Entry); stays || err != nil {
			return placer.Prepared{Put: put}, err == nil, err
		}
	case placer.SetMetadata:
		if put.Entry.IsDir() {
			ap.paths.unmark(path, deletePending)
			break
		}
		ap.readOnly.UndoAt(path)
		if h := ap.at(path).held; h != nil && !h.keepBlocks {
			put.Blocks = h.blocks
		}
	}
	if p, err = ap.placer.Prepare(put); err != nil || !p.NeedsFlush() {
		return p, err == nil, err
	}
	ready, err = flush(p.Content)
	return p, ready, err
}

// commitPut changes the path on disk, and updates its record. It passes a replaced or removed file to keep. A new inode
// inherits its directory's group and default ACL.
func (ap *applier) commitPut(p *placer.Prepared, keep func(placer.Displaced)) error {
	before := ap.catalog.LastDisk(p.Path).Inode
	err := ap.commitSteps(p, keep)
	if errkind.Is(err, syscall.EXDEV) {
		if err = ap.prepareAcrossDevices(p, err); err == nil {
			err = ap.commitSteps(p, keep)
		}
	}
	if now := ap.catalog.CurrentDisk(p.Path); now.Kind != 0 && now.Inode != before {
		ap.inherit(p.Path, p.Entry)
	}
	return err
}

// commitSteps makes the prepared change p on disk. Turning a directory into a file, or the reverse, takes two steps:
// after the removal, commitSteps prepares p again for the creation, and makes that too.
func (ap *applier) commitSteps(p *placer.Prepared, keep func(placer.Displaced)) (err error) {
	switch p.Does {
	case placer.Nothing:
		ap.recordUntouched(p)
	case placer.Create, placer.Swap:
		err = ap.commitFile(p, keep)
	case placer.Remove:
		err = ap.commitRemoval(p, keep)
	case placer.SetMetadata:
		err = ap.commitMetadata(p)
	case placer.MakeDir:
		res, failed := p.Commit()
		err = ap.recordNewDir(p.Path, res.Disk, failed)
	case placer.RemoveDir:
		err = ap.commitDirRemoval(p)
	}
	if cleared := p.Does == placer.Remove || p.Does == placer.RemoveDir; err != nil || !cleared || !p.Entry.Live() || p.Unstorable {
		return err
	}
	p.Expect = index.Disk{}
	if *p, err = ap.placer.Prepare(p.Put); err != nil {
		return err
	}
	return ap.commitSteps(p, keep)
}

// recordUntouched records a deletion that changes nothing on disk: the path is already gone, or is a directory that has
// to stay for now.
func (ap *applier) recordUntouched(p *placer.Prepared) {
	path := p.Path
	if p.Expect.Kind == merkle.Dir {
		ap.deferDeletion(path, p.Expect)
		return
	}
	if ap.hasLive(path) { // a directory whose name this disk cannot store
		ap.paths.mark(path, deletePending)
	}
	ap.mountView.showMovedNotDownloaded(path, ap.mountView.arrivedAs(path, p.Entry))
	if ap.isUnstorable(path) || ap.catalog.CurrentDisk(path).Kind != 0 { // it had gone already
		ap.dropDisk(path)
	}
}

// commitFile puts a file or symlink in place.
func (ap *applier) commitFile(p *placer.Prepared, keep func(placer.Displaced)) error {
	path, spare := p.Path, ap.spareBlocks(&p.Put)
	before := time.Now()
	ap.noteOwnWrite(path, p.Content.Disk())
	use := ap.useOf(path)
	if use.Bulk = p.InGroup; p.Expect.Kind == merkle.File && ap.at(path).held == nil {
		use.Previous = editors.Previous{Content: p.Old, Size: p.Expect.Size, MTime: p.Expect.MTime}
	}
	replacing := ap.editors.Replacing(path, p.Content.Temp(), p.Entry, use)
	swapped := ap.mountView.beginSwap(p)
	res, err := p.Commit()
	replacing.Done(err == nil, res.Info.Inode, res.Info.CTime)
	if swapped(err == nil); err != nil {
		return ap.putFailed(path, res, err)
	}
	ap.ownWrites.Renamed(path, res.Info.CTime)
	if p.Does == placer.Swap {
		ap.scanner.scanRemainingLinks(path)
	}
	res.Disk.ReadAt = lookedAfter(before)
	ap.recordPlaced(&res.Disk, res.Info)
	if p.Does == placer.Swap && ap.repairsDamage(path, p.Entry) {
		ap.keepUsersMetadata(res.Displaced.Temp, path)
	}
	ap.setDisk(path, res.Disk, p.Blocks)
	if p.Does == placer.Swap {
		ap.rereadForPatch(path, res.Disk)
	}
	if res.Linked {
		ap.recordLinkCtime(p.Entry, res.Disk)
	}
	if res.Displaced.Spare = spare; p.Does == placer.Swap {
		keep(res.Displaced)
	}
	return nil
}

// commitRemoval removes a file or symlink.
func (ap *applier) commitRemoval(p *placer.Prepared, keep func(placer.Displaced)) error {
	removed := ap.mountView.beginRemoval(p.Path, p.Entry)
	res, err := p.Commit()
	if removed(err == nil); err != nil {
		return ap.putFailed(p.Path, res, err)
	}
	ap.noteRemoved(p.Path, p.Entry)
	ap.scanner.scanRemainingLinks(p.Path)
	ap.dropDisk(p.Path)
	keep(res.Displaced)
	return nil
}

// commitMetadata sets the metadata of a path that already has the right kind and content.
func (ap *applier) commitMetadata(p *placer.Prepared) error {
	path := p.Path
	res, err := p.Commit()
	if err != nil {
		ap.recordPartialMetadata(path, p.Expect, res.Disk)
		return ap.putFailed(path, res, err)
	}
	if p.Entry.IsDir() {
		ap.setDisk(path, res.Disk, nil)
		return nil
	}
	res.Disk = catalog.WithRereadReason(res.Disk, catalog.Unread)
	rec := ap.catalog.EnsureRecord(path)
	rec.SetDisk(res.Disk)
	if h := ap.at(path).held; h != nil && !h.keepBlocks {
		rec.SetBlocks(h.blocks)
	}
	ap.reportRefused(path, res.Disk)
	ap.markChanged(path)
	for _, q := range ap.recordOtherNames(path, p.Expect) {
		ap.markForScan(q)
	}
	return nil
}

// recordPartialMetadata records the mode and attributes that a failed attempt to apply a version has already changed,
// so that they do not look like a user's change. had and left describe the file before and after the attempt.
func (ap *applier) recordPartialMetadata(path string, had, left index.Disk) {
	rec := ap.catalog.Record(path)
	if rec == nil || rec.Kind != left.Kind || rec.Inode != left.Inode {
		return
	}
	if left.ReadAt != had.ReadAt {
		rec.SetDisk(folder.WithAttributes(rec.Disk(), left))
	}
	if left.Mode != had.Mode {
		rec.Mode = left.Mode
	}
	ap.markChanged(path)
}

// putFailed schedules scans of the paths that a user has changed while the placer worked at path. It returns the error
// that the caller should pass on.
func (ap *applier) putFailed(path string, res placer.Result, err error) error {
	if errors.Is(err, placer.ErrOccupied) {
		return ap.mismatchError(path)
	}
	if res.Rewritten {
		ap.forceRehash(path)
	}
	if res.Beside != "" {
		ap.markForScan(res.Beside)
	}
	if res.Rescan {
		ap.markForScan(path)
	}
	return err
}

// keepDisplaced moves a file that was just replaced or removed to its conflict copy if d names one, and otherwise to
// the history. If it has made a copy, it returns the copy's stat and true.
func (ap *applier) keepDisplaced(d placer.Displaced) (info safefs.Info, copied bool) {
	ap.readOnly.UndoAt(d.Temp)
	ap.history.Interrupted(d.Path)
	return ap.placer.Keep(d)
}

// keepSuperseded moves the file d, which the peer's version by has displaced, to the history.
//
// If d is the synced version and by has seen it, no content is at risk, and the history may drop it early. A lazy node
// then counts it as part of its cache. If by is a file too, or only deletes a journal, the history may thin d out.
func (ap *applier) keepSuperseded(d placer.Displaced, by *merkle.Entry) {
	mine := ap.tree.Get(d.Path)
	seen := ap.at(d.Path).held == nil && mine.Live() && by.Version.Vector.Covers(mine.Version.Vector)
	if seen && ap.o.CacheSize > 0 {
		defer func(from time.Time) { ap.pruner.Replaced(from, time.Now()) }(time.Now())
	}
	continues := by.Kind == merkle.File
	if seen && !by.Live() { // SQLite deletes its journal at each commit
		_, role := appfiles.Of(d.Path, ap.IsDatabase)
		continues = role == appfiles.Journal
	}
	if !seen || !continues {
		ap.keepDisplaced(d)
		return
	}
	ap.readOnly.UndoAt(d.Temp)
	ap.history.Continued(d.Path, d.Disk.Size, d.Disk.MTime, by.Version.Author != mine.Version.Author)
	ap.placer.Keep(d)
}

// repairsDamage reports whether e is the synced version of path, and replaces a file that may be damaged.
func (ap *applier) repairsDamage(path string, e *merkle.Entry) bool {
	h := ap.at(path).held
	return h != nil && h.Reason == index.HeldDamaged && merkle.SameEntry(ap.tree.Get(path), e)
}

// keepUsersMetadata copies the mode and attributes that a user has set on the damaged file, now at temp, to the
// repaired file at path. The resulting event publishes them like any change.
func (ap *applier) keepUsersMetadata(temp, path string) {
	recorded, damaged := ap.catalog.CurrentDisk(path), ap.folder.DiskAt(temp)
	if recorded.Kind != merkle.File || damaged.Kind != merkle.File || damaged.MTime != recorded.MTime ||
		damaged.Mode == recorded.Mode && damaged.XattrHash == recorded.XattrHash {
		return
	}
	ap.ownWrites.Drop(path)
	list, _, err := ap.root.Xattrs(temp)
	if err == nil {
		_, err = ap.root.SetXattrs("apply.xattrs", path, list)
	}
	if err = errors.Join(err, ap.root.Chmod("apply.chmod", path, damaged.Mode)); err != nil {
		ap.log.Warn("the repaired file has its earlier mode or attributes", "path", path, "cause", err)
	}
}
