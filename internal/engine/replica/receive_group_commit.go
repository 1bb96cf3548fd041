package replica

import (
	"errors"
	"fmt"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/flush"
	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/state/intent"
	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file has the last two stages of a group: the flush, and the commit of a staged directory. receive_group.go
// explains groups.

// flushGroup is called when the files of b are written under temporary names. It logs their intents, and puts the files
// in place once the contents and the intents are durable.
func (rc *receiver) flushGroup(b *applyGroup) {
	if b.inPlace() {
		rc.takeContents(b)
	}
	if b.err == nil {
		b.err = rc.checkGroup(b)
	}
	if b.err == nil {
		b.err = rc.placer.Together(func() error { return rc.intendGroup(b) })
	}
	if b.err != nil || rc.flusher == nil {
		rc.commitGroup(b)
		return
	}
	rc.flusher.Add(flush.Request{Paths: b.toFlush(), Bytes: b.bytes, Done: func(err error) {
		// The loop has gone on during the flush, and may have found local changes at these paths. So they are checked
		// again.
		b.err, b.damaged = err, err != nil
		if err == nil {
			b.err = rc.checkGroup(b)
		}
		rc.commitGroup(b)
	}})
}

// toFlush returns the temporary files and directories of b, which must be flushed to disk before they are put in place.
func (b *applyGroup) toFlush() (paths []string) {
	for _, w := range b.paths {
		if b.inPlace() && w.bundle == nil {
			paths = append(paths, w.in.content.ToFlush()...)
		} else if w.err == nil && w.entry.Kind != merkle.Symlink {
			paths = append(paths, w.temp)
		}
		if w.err == nil && w.written != nil {
			paths = append(paths, w.written.Files.Paths(w.temp)...)
		}
	}
	return paths
}

// commitGroup puts the files of b in place and adds them to the tree. If that fails for a staged directory, its
// versions are applied one by one.
func (rc *receiver) commitGroup(b *applyGroup) {
	if b.inPlace() {
		rc.commitInPlace(b)
		return
	}
	if b.err == nil {
		b.err = rc.putStaged(b)
	}
	if b.err != nil {
		rc.log.Debug("cannot apply the directory in one step", "path", b.top, "cause", b.err)
		rc.dismantleStaged(b)
		rc.dissolveStaged(b)
		return
	}
	rc.forgetStaged(b)
	rc.enterStaged(b)
}

// checkGroup returns an error if a staged directory may no longer be put in place: its parent is gone, or a local
// change or another version has appeared at one of its paths.
func (rc *receiver) checkGroup(b *applyGroup) error {
	if b.inPlace() { // Each path is checked when it is committed.
		return nil
	}
	dir := dirOf(b.top)
	if b.spoiled || (dir != "" && rc.catalog.CurrentDisk(dir).Kind != merkle.Dir) {
		return errChangedHere
	}
	for _, w := range b.paths {
		path := w.in.path
		rec, mine := rc.catalog.Record(path), rc.tree.Get(path)
		replaced := !w.in.further && mine != w.mine && mine.Hash() != w.mine.Hash()
		if rc.at(path).is(unpublished) || (rec != nil && rec.Disk().Kind != 0) || replaced {
			return fmt.Errorf("%s: %w", path, errChangedHere)
		}
		if w.bundle != nil && (w.in.bundle != w.bundle || !rc.isNewHere(w.in)) {
			return fmt.Errorf("a file in %s: %w", path, errChangedHere)
		}
	}
	return nil
}

// intendGroup logs the intents for all paths of b. After a crash, the disk shows which of them took effect.
func (rc *receiver) intendGroup(b *applyGroup) error {
	intents := make([]index.Intent, 0, len(b.paths))
	for _, w := range b.paths {
		if w.err != nil {
			continue
		}
		c := intent.Change{Path: w.in.path, Entry: w.entry, Blocks: w.blocks, DirMTime: w.in.dirMTime}
		if w.mine != nil {
			c.Old = w.mine.Content
		}
		switch {
		case w.in.further:
		case b.inPlace():
			w.err = rc.intendAhead(w.in)
		case w.entry.IsDir():
			intents = append(intents, intent.Dir(c))
		default:
			intents = append(intents, intent.Put(c, w.temp, w.disk))
		}
		if done := w.written; done != nil && len(done.Files) > 0 {
			intents = append(intents, intent.Bundle(w.in.path, done.Bundle, w.temp))
		}
	}
	return rc.placer.Intend(intents...)
}

// putStaged renames a staged directory into place. It first registers the files as this node's own writes, so that
// their events are not taken for local changes. The rename fails if the user has created that name meanwhile.
func (rc *receiver) putStaged(b *applyGroup) error {
	note := func(path string, d index.Disk) {
		rc.applier.noteOwnWrite(path, d)
		rc.ownWrites.Renamed(path, d.CTime) // Renaming a directory does not change the ctimes of its files.
	}
	for _, w := range b.paths {
		if w.err == nil && !w.entry.IsDir() {
			note(w.in.path, w.disk)
		}
		if w.err == nil && w.written != nil {
			for n, path := range w.written.paths {
				note(path, w.written.Disk(n))
			}
		}
	}
	return rc.placer.Add("build.land", b.temp, b.top)
}

// enterStaged adds the paths of a staged directory to the records and the tree, after it was put in place. The paths
// whose writing has failed return to the queue, and are applied alone.
func (rc *receiver) enterStaged(b *applyGroup) {
	now := time.Now()
	for _, w := range b.paths {
		if w.err == nil && !w.in.further {
			w.disk.ReadAt = now.UnixNano()
			rc.setDisk(w.in.path, w.disk, w.blocks)
		}
	}
	rc.applier.noteNewID(b.top)
	for _, w := range b.paths {
		in := w.in
		if in.phase = phaseQueued; in.further {
			rc.enqueueUnwritten(w)
			rc.commitBundle(w)
			rc.resume(in.path)
			continue
		}
		if w.err == nil {
			rc.applier.inherit(in.path, w.entry)
			rc.enqueueUnwritten(w)
			rc.noteMTimeSet(w, w.in.path == b.top, now)
		}
		switch {
		case w.err != nil:
			rc.log.Debug("file was not applied with its directory", "path", in.path, "cause", w.err)
			if in.alone = true; errors.Is(w.err, transfer.ErrOtherBytes) {
				in.want.Data = nil
			}
			rc.resume(in.path)
		case w.late:
			in.alone = true
			rc.advance(in.path, now)
			rc.commitBundle(w)
		default:
			if w.entry.Kind == merkle.File { // a symlink was created directly, not from in.content
				in.content.Take()
			}
			if w.fromData {
				rc.bases.Keep(in.path, w.entry.Content, in.want.Data)
			}
			rc.applier.finish(in, w.entry)
			rc.skipRepairCheck(in.path, w.disk, w.entry)
			rc.applier.rereadStaged(in.path, now)
			rc.commitBundle(w)
			rc.endIncoming(in)
		}
	}
}

// noteMTimeSet remembers the stat of a staged directory, if its synced mtime is well in the past. Adding or removing a
// name would set the mtime to the present. So while the stat is the same, the directory's event needs no scan of its
// files. renamed is true for the top directory, whose ctime the rename has changed.
func (rc *receiver) noteMTimeSet(w *groupPath, renamed bool, now time.Time) {
	d := w.disk
	if d.Kind != merkle.Dir || now.Sub(time.Unix(0, d.MTime)) < max(changecheck.Racy, time.Duration(rc.tick)) || w.in.dirMTime == 0 {
		return
	}
	info := safefs.Info{Inode: d.Inode, Mode: d.Mode, MTime: d.MTime, CTime: d.CTime}
	if renamed {
		after, _ := rc.root.Lstat(w.in.path)
		info.CTime = after.CTime
	}
	rc.paths.setTimed(w.in.path, &info)
}

// dissolveStaged gives up assembling the new directory of b under a temporary name. Its versions are then applied one
// by one.
func (rc *receiver) dissolveStaged(b *applyGroup) {
	rc.forgetStaged(b)
	b.closed = true
	// No version of this directory is staged again, because it would wait for the same files.
	for _, in := range rc.at(b.top).incoming {
		in.alone = true
	}
	for _, w := range b.paths {
		w.in.phase = phaseQueued
		rc.resume(w.in.path)
	}
}

// forgetStaged clears the flag beingStaged of the directories of b.
func (rc *receiver) forgetStaged(b *applyGroup) {
	for _, w := range b.paths {
		if rc.at(w.in.path).staged == b {
			rc.paths.setStaged(w.in.path, nil)
		}
	}
}

// dismantleStaged removes a staged directory that cannot be put in place. It first moves the files out and hands them
// to their versions, so that they need not be fetched again. After a failed flush to disk they cannot be trusted, and
// are dropped.
func (rc *receiver) dismantleStaged(b *applyGroup) {
	for _, w := range b.paths {
		if w.entry.Kind != merkle.File || w.err != nil || w.disk.Kind == 0 {
			continue
		}
		if b.damaged {
			w.in.content.Take()
			continue
		}
		temp := rc.folder.TempName() + folder.Partial
		err := rc.placer.InWritable(w.temp, func() error { return rc.root.Move("build.apart", w.temp, temp) })
		if err == nil {
			w.in.content = placer.Written(temp, w.disk, w.blocks)
		} else {
			w.in.content.Take() // The file is removed with the directory, and must be fetched again.
		}
	}
	rc.temps.RemoveTreeOrRetry(b.temp)
}
