package replica

import (
	"errors"
	"fmt"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/replica/internal/core/disk/evidence"
	"resonate/replica/internal/core/disk/flush"
	"resonate/replica/internal/core/disk/placer"
	"resonate/replica/internal/core/state/intent"
	"resonate/transfer"
)

// flushGroup logs the intents of a written group, and commits it when both are durable.
func (r *Replica) flushGroup(b *applyGroup) {
	if b.inPlace() {
		r.takeContents(b)
	}
	if b.err == nil {
		b.err = r.checkGroup(b)
	}
	if b.err == nil {
		b.err = r.placer.Together(func() error { return r.intendGroup(b) })
	}
	if b.err != nil || r.flusher == nil {
		r.commitGroup(b)
		return
	}
	r.flusher.Add(flush.Request{Paths: b.toFlush(), Bytes: b.bytes, Done: func(err error) {
		b.err, b.damaged = err, err != nil
		if err == nil {
			b.err = r.checkGroup(b)
		}
		r.commitGroup(b)
	}})
}

// toFlush returns the temporary files and directories of b.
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

// commitGroup renames b into place and adds it to the tree. If anything has interfered, it dissolves b.
func (r *Replica) commitGroup(b *applyGroup) {
	if b.inPlace() {
		r.commitInPlace(b)
		return
	}
	if b.err == nil {
		b.err = r.putStaged(b)
	}
	if b.err != nil {
		r.log.Debug("cannot apply the directory in one step", "path", b.top, "cause", b.err)
		r.dismantleStaged(b)
		r.dissolveStaged(b)
		return
	}
	r.forgetStaged(b)
	r.enterStaged(b)
}

// checkGroup returns an error if the paths or rules of b have changed since it was planned.
func (r *Replica) checkGroup(b *applyGroup) error {
	if b.inPlace() { // each path is checked when it is committed
		return nil
	}
	dir := dirOf(b.top)
	if b.spoiled || (dir != "" && r.catalog.CurrentDisk(dir).Kind != merkle.Dir) {
		return errChangedHere
	}
	for _, w := range b.paths {
		path := w.in.path
		rec, mine := r.catalog.Record(path), r.tree.Get(path)
		replaced := !w.in.further && mine != w.mine && mine.Hash() != w.mine.Hash()
		if r.at(path).is(unpublished) || (rec != nil && rec.Disk().Kind != 0) || replaced {
			return fmt.Errorf("%s: %w", path, errChangedHere)
		}
		if w.bundle != nil && (w.in.bundle != w.bundle || !r.isNewHere(w.in)) {
			return fmt.Errorf("a file in %s: %w", path, errChangedHere)
		}
	}
	return nil
}

// intendGroup logs the intents for all paths of b. After a crash, the disk shows which of them took effect.
func (r *Replica) intendGroup(b *applyGroup) error {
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
			w.err = r.intendAhead(w.in)
		case w.entry.IsDir():
			intents = append(intents, intent.Dir(c))
		default:
			intents = append(intents, intent.Put(c, w.temp, w.disk))
		}
		if done := w.written; done != nil && len(done.Files) > 0 {
			intents = append(intents, intent.Bundle(w.in.path, done.Bundle, w.temp))
		}
	}
	return r.placer.Intend(intents...)
}

// putStaged renames b into place.
func (r *Replica) putStaged(b *applyGroup) error {
	note := func(path string, d index.Disk) {
		r.noteOwnWrite(path, d)
		r.ownWrites.Renamed(path, d.CTime) // the rename of a directory leaves the ctimes of its files as they are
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
	return r.placer.Add("build.land", b.temp, b.top)
}

// enterStaged adds the paths of b to the tree, now that it is in place. Those that failed continue alone.
func (r *Replica) enterStaged(b *applyGroup) {
	now := time.Now()
	for _, w := range b.paths {
		if w.err == nil && !w.in.further {
			w.disk.Looked = now.UnixNano()
			r.setDisk(w.in.path, w.disk, w.blocks)
		}
	}
	r.noteNewID(b.top)
	for _, w := range b.paths {
		in := w.in
		if in.phase = phaseQueued; in.further {
			r.enqueueUnwritten(w)
			r.commitBundle(w)
			r.resume(in.path)
			continue
		}
		if w.err == nil {
			r.inheritGroup(in.path, w.entry)
			r.enqueueUnwritten(w)
			r.noteTimed(w, w.in.path == b.top, now)
		}
		switch {
		case w.err != nil:
			r.log.Debug("file was not applied with its directory", "path", in.path, "cause", w.err)
			if in.alone = true; errors.Is(w.err, transfer.ErrOtherBytes) {
				in.want.Data = nil
			}
			r.resume(in.path)
		case w.late:
			in.alone = true
			r.advance(in.path, now)
			r.commitBundle(w)
		default:
			if w.entry.Kind == merkle.File { // a symlink was created directly, not from in.content
				in.content.Take()
			}
			if w.fromData {
				r.bases.Keep(in.path, w.entry.Content, in.want.Data)
			}
			r.finish(in, w.entry)
			r.skipRepairCheck(in.path, w.disk, w.entry)
			r.rereadStaged(in.path, now)
			r.commitBundle(w)
			r.endIncoming(in)
		}
	}
}

// noteTimed remembers the stat of a staged directory that has an old mtime. Removing a name would change that mtime, so
// its event needs no scan of each name.
func (r *Replica) noteTimed(w *groupPath, renamed bool, now time.Time) {
	d := w.disk
	if d.Kind != merkle.Dir || now.Sub(time.Unix(0, d.MTime)) < max(evidence.Racy, time.Duration(r.tick)) || w.in.dirMTime == 0 {
		return
	}
	info := beneath.Info{Inode: d.Inode, Mode: d.Mode, MTime: d.MTime, CTime: d.CTime}
	if renamed {
		after, _ := r.root.Lstat(w.in.path)
		info.CTime = after.CTime
	}
	r.paths.setTimed(w.in.path, &info)
}

// dissolveStaged gives up b. Its versions are then applied one by one.
func (r *Replica) dissolveStaged(b *applyGroup) {
	r.forgetStaged(b)
	b.closed = true
	for _, in := range r.at(b.top).incoming { // a later version of the directory would wait for the same files
		in.alone = true
	}
	for _, w := range b.paths {
		w.in.phase = phaseQueued
		r.resume(w.in.path)
	}
}

func (r *Replica) forgetStaged(b *applyGroup) {
	for _, w := range b.paths {
		if r.at(w.in.path).staged == b {
			r.paths.setStaged(w.in.path, nil)
		}
	}
}

// dismantleStaged removes a written group that cannot be committed, but keeps its files as temporary files.
func (r *Replica) dismantleStaged(b *applyGroup) {
	for _, w := range b.paths {
		if w.entry.Kind != merkle.File || w.err != nil || w.disk.Kind == 0 {
			continue
		}
		if b.damaged {
			w.in.content.Take()
			continue
		}
		temp := r.folder.TempName() + folder.Partial
		err := r.placer.InWritable(w.temp, func() error { return r.root.Move("build.apart", w.temp, temp) })
		if err == nil {
			w.in.content = placer.Written(temp, w.disk, w.blocks)
		} else {
			w.in.content.Take() // it was moved into b, and is fetched again
		}
	}
	r.removeStagedDir(b.temp)
}

// removeStagedDir removes a temporary directory, with what is left in it.
func (r *Replica) removeStagedDir(temp string) {
	if err := r.folder.RemoveTree(temp); err != nil && !folder.Absent(err) {
		r.log.Warn("cannot remove a temporary directory: it will be removed at the next start", "path", temp, "cause", err)
	}
}
