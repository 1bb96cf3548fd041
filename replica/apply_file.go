package replica

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/intent"
	"resonate/replica/internal/metadata"
)

// intendTemp is intend for the complete temporary file of a put: the fetched one, or a new symlink.
func (r *Replica) intendTemp(p *putting) error {
	switch {
	case p.in.temp != "": // fetched, or made at an earlier try
	case p.entry.Kind == merkle.File:
		return fmt.Errorf("%s: content is missing", p.in.path)
	default:
		temp := r.folder.TempName()
		disk, err := r.folder.WriteLink(temp, p.entry)
		if err != nil {
			r.temps.RemoveOrRetry("apply.unneeded", temp)
			return err
		}
		p.in.temp, p.in.disk = temp, disk
	}
	return r.intend(p, intent.Put(r.change(p), p.in.temp, p.in.disk))
}

// dropPartialSuffix renames in.temp before a swap, so that the displaced file does not look like a partial download.
func (r *Replica) dropPartialSuffix(in *incoming) error {
	whole, was := strings.CutSuffix(in.temp, folder.Partial)
	if !was {
		return nil
	}
	err := r.root.Move("fetch.whole", in.temp, whole)
	if err == nil {
		in.temp = whole
	}
	return err
}

// putNew puts a file or symlink at a free path.
func (r *Replica) putNew(p *putting) error {
	if err := r.intendTemp(p); err != nil {
		return err
	}
	temp, disk := p.in.temp, p.in.disk
	before := time.Now()
	r.noteOwnWrite(p.in.path, disk)
	var now beneath.Info
	err := r.inWritable(p.in.path, func() (err error) {
		now, err = r.root.MoveTold("apply.new", temp, p.in.path)
		return err
	})
	if errors.Is(err, fs.ErrExist) {
		return r.whyNotRecorded(p.in.path)
	}
	if err != nil {
		return err
	}
	p.in.temp = ""
	r.ownWrites.Renamed(p.in.path, now.CTime)
	disk.Looked = lookedAfter(before)
	r.recordPlaced(&disk, now)
	r.setDisk(p.in.path, disk, p.in.fetched)
	r.linkedTo(p, disk)
	return nil
}

// putOver swaps in a file or symlink, checks the displaced one, and keeps it.
func (r *Replica) putOver(p *putting, have index.Disk) error {
	path := p.in.path
	if err := r.notBusy(p.in, path); err != nil {
		return err
	}
	if err := r.dropPartialSuffix(p.in); err != nil {
		return err
	}
	if err := r.intendTemp(p); err != nil {
		return err
	}
	temp, disk := p.in.temp, p.in.disk
	p.spare = r.spareBlocks(p, have)
	var now beneath.Info
	swap := func() (err error) {
		_, now, err = r.root.ExchangeTold("apply.swap", temp, path)
		return err
	}
	before := time.Now()
	r.noteOwnWrite(path, disk)
	swapped := beginSwap(r, p, temp)
	if err := r.inWritable(path, swap); err != nil {
		swapped(false)
		if errors.Is(err, fs.ErrNotExist) {
			r.scanPath(path, false)
			return errChangedHere
		}
		return err
	}
	if err := r.checkDisplaced(p, temp, have); err != nil {
		defer swapped(false)
		return errors.Join(err, r.undoSwap(p, temp, disk))
	}
	swapped(true)
	p.in.temp = ""
	r.ownWrites.Renamed(path, now.CTime)
	end := r.evidence.UseOwn()
	r.scanOtherNames(path)
	end()
	disk.Looked = lookedAfter(before)
	r.recordPlaced(&disk, now)
	if h := r.at(path).held; h != nil && h.kind == heldSuspect && !h.debris && p.in.own {
		keepUsersMetadata(r, temp, path)
	}
	r.setDisk(path, disk, p.in.fetched)
	r.linkedTo(p, disk)
	r.keepDisplaced(p, temp, have)
	return nil
}

// undoSwap undoes a swap that displaced a file which this node had not seen. disk describes the file that was swapped
// in. If a program has replaced or written to that file meanwhile, it stays.
func (r *Replica) undoSwap(p *putting, temp string, disk index.Disk) error {
	in := p.in
	swap := func() error { return r.swapAgain(temp, in.path) }
	if err := swap(); err != nil {
		if !folder.Absent(err) || r.moveBack(temp, in.path) != nil { // else the user has removed the new file
			r.keepBeside(temp, in.path)
		}
		in.temp, in.linked = "", false
		r.scanPath(in.path, false)
		return err
	}
	defer r.scanPath(in.path, false)
	info, err := r.root.Lstat(temp)
	switch {
	case err != nil:
	case folder.ChangedSince(disk, info) || r.busyWriting(temp) || r.editedInItsTick(temp, disk, p.entry):
		in.temp = ""
		err = swap()
		r.keepBeside(temp, in.path)
	case r.metadataChangedSince(temp, disk, info): // it is of no use for the next try
		r.discardTemp(in)
		in.temp, in.linked = "", false
	}
	return err
}

// keepBeside makes a conflict copy of a file that a user wrote at path during a swap.
func (r *Replica) keepBeside(temp, path string) {
	beside := reconcile.OwnCopyPath(path, r.self, r.catalog.Stamps.Spend())
	if r.inWritable(beside, func() error { return r.root.Move("apply.beside", temp, beside) }) != nil {
		r.temps.ArchiveOrRetry(temp, path)
		return
	}
	r.scanPath(beside, false)
}

// swapAgain swaps temp and path. On a case-insensitive disk, a user may have just saved under another spelling.
func (r *Replica) swapAgain(temp, path string) error {
	return r.inWritable(path, func() error {
		err := r.root.Exchange("apply.swap", temp, path)
		if other, ok := errors.AsType[*beneath.OtherSpelling](err); ok {
			return r.root.Exchange("apply.swap", temp, other.Respelled(path))
		}
		return err
	})
}

// moveBack returns a displaced file to its path, because a user wrote to it during the move.
func (r *Replica) moveBack(away, path string) error {
	return r.inWritable(path, func() error { return r.root.Move("apply.back", away, path) })
}

// metadataChangedSince reports whether a temporary file that was at a path for a moment has other metadata than before.
func (r *Replica) metadataChangedSince(temp string, disk index.Disk, info beneath.Info) bool {
	a, err := r.folder.AttributesAt(temp)
	return err != nil || info.Mode != disk.Mode || merkle.XattrHash(a.Xattrs) != disk.XattrHash || a.Owner != disk.Owner
}

// editedInItsTick reports whether a small file that was briefly in place differs from e, despite unchanged times.
func (r *Replica) editedInItsTick(temp string, disk index.Disk, e *merkle.Entry) bool {
	return e.Kind == merkle.File && r.tick.Within(time.Now().UnixNano(), disk.MTime) && r.hasOtherContent(temp, disk.Size, e.Content)
}

// hasOtherContent reports whether a file is small, and its content is not want.
func (r *Replica) hasOtherContent(temp string, size int64, want merkle.Hash) bool {
	if size > readBytes {
		return false
	}
	content, _, err := r.folder.ContentOf(temp, nil)
	return err == nil && content != want
}

// checkDisplaced checks that a displaced file matches its record, and that no program has it open for writing.
func (r *Replica) checkDisplaced(p *putting, temp string, have index.Disk) error {
	info, err := r.root.Lstat(temp)
	if err != nil {
		return err
	}
	if !folder.SameDisk(have, info) {
		return errChangedHere
	}
	if r.rewrittenUnseen(p, temp, have) {
		r.doubtContent(p.in.path)
		return errChangedHere
	}
	return r.notBusy(p.in, temp)
}

// rewrittenUnseen reports whether a small displaced file was rewritten without a change of its times.
func (r *Replica) rewrittenUnseen(p *putting, temp string, have index.Disk) bool {
	mine := r.tree.Get(p.in.path)
	if !r.tick.Racy(have) || r.at(p.in.path).is(onHold) || r.catalog.CurrentDisk(p.in.path).Kind == 0 || !mine.Live() {
		return false
	}
	want := mine.Content
	if p.over != nil {
		want = p.over.attrs.Content
	}
	return r.hasOtherContent(temp, have.Size, want)
}

// notBusy returns errBusy while a program has path open for writing, for maxBusy at most.
func (r *Replica) notBusy(in *incoming, path string) error {
	if (in.busy.IsZero() || time.Since(in.busy) <= maxBusy) && r.busyWriting(path) {
		return errBusy
	}
	return nil
}

// keepDisplaced makes the displaced file a conflict copy, or moves it to the history.
func (r *Replica) keepDisplaced(p *putting, temp string, displaced index.Disk) {
	r.marks.UndoAt(temp)
	if p.copyPath == "" {
		if mine := r.tree.Get(p.in.path); r.o.CacheSize > 0 && p.over == nil && r.at(p.in.path).held == nil &&
			mine.Live() && !p.in.own && p.in.theirs.Version.Vector.Covers(mine.Version.Vector) {
			defer func(from time.Time) { r.keeper.Replaced(from, time.Now()) }(time.Now())
		}
		if p.spare == nil || r.folder.KeepSpare(temp, p.in.path, displaced, p.spare) != nil {
			r.temps.ArchiveOrRetry(temp, p.in.path)
		}
		r.keeper.Displaced(displaced.Size)
		return
	}
	var now beneath.Info
	err := r.inWritable(p.copyPath, func() (err error) {
		now, err = r.root.MoveTold("apply.copy", temp, p.copyPath)
		return err
	})
	if err != nil { // the copy exists, or cannot be created
		r.log.Warn("cannot create a conflict copy: the version is kept in the history", "path", p.copyPath, "cause", err)
		r.temps.ArchiveOrRetry(temp, p.in.path)
		return
	}
	if r.tree.Get(p.copyPath) == nil {
		r.recordPlaced(&displaced, now)
		r.setDisk(p.copyPath, displaced, r.blocksBefore(p))
		r.setSynced(p.copyPath, p.copy, nil)
	} else {
		r.scanPath(p.copyPath, false)
	}
	r.noteConflict(p.in, p.copyPath, p.copy)
}

// blocksBefore returns the blocks of the displaced file, or nil if it has to be read again.
func (r *Replica) blocksBefore(p *putting) merkle.BlockList {
	if p.copy.Kind != merkle.File {
		return nil
	}
	list, err := r.index.Blocks(p.in.path)
	if err != nil || list.Root() != p.copy.Content {
		return nil
	}
	return list
}

// putNothing removes a file or symlink.
func (r *Replica) putNothing(p *putting, have index.Disk) error {
	path := p.in.path
	if err := r.notBusy(p.in, path); err != nil {
		return err
	}
	if to := followedName(r, p); to != "" {
		return waitError{to}
	}
	if p.in.away == "" {
		p.in.away = r.tempAt(path)
	}
	temp := p.in.away
	i := intent.Delete(r.change(p), temp)
	if p.entry.IsDir() {
		i = intent.ClearFile(r.change(p), temp)
	}
	if err := r.intend(p, i); err != nil {
		return err
	}
	p.in.away = ""
	removed := beginRemoval(r, p)
	err := r.inWritable(path, func() error { return r.root.Move("apply.away", path, temp) })
	if err != nil {
		removed(false)
		if errors.Is(err, fs.ErrNotExist) {
			r.scanPath(path, false)
			return errChangedHere
		}
		return err
	}
	if err := r.checkDisplaced(p, temp, have); err != nil {
		if back := r.moveBack(temp, path); back != nil {
			r.keepBeside(temp, path)
		}
		removed(false)
		r.scanPath(path, false)
		return err
	}
	removed(true)
	end := r.evidence.UseOwn()
	r.scanOtherNames(path)
	end()
	r.dropDisk(path)
	r.keepDisplaced(p, temp, have)
	return nil
}

// putMetadata sets the mode, mtime and attributes of a file that already has the right content.
func (r *Replica) putMetadata(p *putting, have index.Disk) error {
	path, e := p.in.path, p.entry
	r.marks.UndoAt(path)
	goal := have
	goal.MTime = e.MTime
	if e.Kind == merkle.File {
		goal.Mode = have.Mode&^r.folder.AppliedMode() | e.Mode&r.folder.AppliedMode()
	}
	attributes, h := r.metadata.MayDiffer(have, e), r.at(path).held
	if h != nil && !h.keepBlocks {
		p.in.fetched = h.blocks
	}
	if attributes {
		goal.XattrHash = merkle.XattrHash(e.Xattrs)
	}
	p.idle = goal == have && !attributes
	if err := r.intend(p, intent.Metadata(r.change(p), goal)); err != nil {
		return err
	}
	left := have
	if err := metadata.Put(r.folder, applyLabels, path, e, attributes, &left); err != nil {
		r.recordHalfway(path, have, left)
		return err
	}
	info, err := r.root.Lstat(path)
	if err != nil {
		return err
	}
	if folder.ChangedSince(left, info) { // a program has written to it since the last scan
		r.recordHalfway(path, have, left)
		r.scanPath(path, false)
		return errChangedHere
	}
	disk := folder.DiskOf(info)
	disk.Checked = disk.CTime - 1 // a write in this tick would not show, so its event must cause a read
	rec := r.catalog.EnsureRecord(path)
	disk = folder.WithAttributes(disk, left)
	rec.SetDisk(disk)
	if h != nil && !h.keepBlocks {
		rec.SetBlocks(h.blocks)
	}
	r.reportRefused(path, disk)
	r.markChanged(path)
	for _, q := range r.recordOtherNames(path, have) {
		r.scanPath(q, false)
	}
	return nil
}

// keepUsersMetadata copies the mode and attributes that a user set on the damaged file at temp to the repaired one. The
// resulting event publishes them like any change.
func keepUsersMetadata(r *Replica, temp, path string) {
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

var applyLabels = metadata.Labels{Labels: folder.ApplyLabels, MTime: "apply.mtime"}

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
