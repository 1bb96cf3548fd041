package replica

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"path"
	"slices"
	"strconv"
	"syscall"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/locking"
	"resonate/merkle"
)

// A command that runs under a lock can be undone as a whole. The node copies its scope before it begins (snapshot.go).
// While it runs, its changes gather (outbatch.go), and the peers' changes there wait. Unless KeepBatch is called, the
// node undoes the command when it has ended: changed files go to the history, and the copies take their place. These
// are ordinary changes in the folder, and once they are read nothing is left to publish. If the node stops half-way,
// its next run finishes the undo.

// An undoable is the scope of a command that may have to be undone.
type undoable struct {
	scope  locking.Scope
	dir    string        // with the copies
	stays  bool          // the command has ended well: what it did is not undone
	undone chan struct{} // closed when the undo has ended; nil: it has not begun
	err    error         // what could not be put back; valid once undone is closed
}

// undoPatience is how long a command waits for another undo in its scope, and for incoming files there.
const undoPatience = 30 * time.Second

// HoldUndoable is HoldBatch for a command that can be undone. It returns when a copy of all in s is on the disk. If a
// path prevents that, the error names it.
func (r *Replica) HoldUndoable(ctx context.Context, id locking.RequestID, s locking.Scope) error {
	if r.o.Lazy {
		return errors.New("nothing can be undone where some files are elsewhere: this node runs with -lazy")
	}
	u := &undoable{scope: s, dir: path.Join(beforeDir, hex.EncodeToString(id[:]))}
	within, cancel := context.WithTimeoutCause(ctx, undoPatience, errors.New("the folder is still being scanned, or something "+
		"there is still on its way in or being undone: see resonate status, and try again later"))
	defer cancel()
	err := r.loop.Await(within, func() bool {
		if r.undoables[id] == nil && !r.mayBegin(s) {
			return false
		}
		r.undoables[id] = u
		return true
	})
	saved := make(chan error, 1)
	if err == nil {
		err = r.loop.Do(ctx, func() { r.loop.Go(func() { saved <- r.saveOrDiscard(ctx, s, u.dir) }) })
	}
	if err == nil {
		err = <-saved
	}
	if err != nil {
		r.loop.Post(func() { r.endUndoable(id, u) })
		return err
	}
	r.HoldBatch(id, s)
	return nil
}

// saveOrDiscard is saveBefore, but removes the copies if it fails.
func (r *Replica) saveOrDiscard(ctx context.Context, s locking.Scope, dir string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(r.ctx, func() { cancel(ErrStopped) })()
	err := r.saveBefore(ctx, s, dir)
	if err != nil {
		err = errors.Join(err, folder.IgnoreMissing(r.discardCopies(dir)))
	}
	return err
}

// mayBegin tells whether s can be copied now: no file is about to arrive there, and no other undoable overlaps it.
func (r *Replica) mayBegin(s locking.Scope) bool {
	for _, u := range r.undoables {
		if u.scope.Overlaps(s) {
			return false
		}
	}
	inside := func(path string) bool { return s.Covers(onePath(path)) }
	return r.scanned && !r.paths.any(inbound, func(p string) bool { return r.at(p).first().fetching && r.at(p).standsFor(inside) })
}

// mayBeUndone tells whether path lies in the scope of a command that may still be undone. Until that is decided, the
// node neither applies nor publishes anything there.
func (r *Replica) mayBeUndone(path string) bool {
	for _, u := range r.undoables {
		if u.scope.Covers(onePath(path)) {
			return true
		}
	}
	return false
}

// Withheld is mayBeUndone for goroutines other than the loop.
func (r *Replica) Withheld(ctx context.Context, path string) (is bool) {
	return r.loop.Do(ctx, func() { is = r.mayBeUndone(path) }) == nil && is
}

// mayBeUndoneBelow is mayBeUndone for anything at or below the paths. It skips "".
func (r *Replica) mayBeUndoneBelow(paths ...string) bool {
	for _, u := range r.undoables {
		for _, p := range paths {
			if p != "" && u.scope.Overlaps(locking.Scope{Kind: locking.Tree, Path: p}) {
				return true
			}
		}
	}
	return false
}

// Undoable tells whether the command under a lock may still be undone.
func (r *Replica) Undoable(ctx context.Context, id locking.RequestID) (is bool) {
	return r.loop.Do(ctx, func() { is = r.undoables[id] != nil }) == nil && is
}

// KeepBatch keeps the changes of a command, for EndBatch to publish. It fails if their undo has begun.
func (r *Replica) KeepBatch(ctx context.Context, id locking.RequestID) error {
	var u *undoable
	if err := r.loop.Do(ctx, func() {
		if u = r.undoables[id]; u != nil {
			u.stays = u.undone == nil
		}
	}); err != nil {
		return err
	}
	if u == nil || !u.stays {
		return errors.New("what the command did was undone")
	}
	err := r.over(u)
	return errors.Join(err, r.loop.Do(context.WithoutCancel(ctx), func() {
		if u.stays = err == nil; u.stays {
			r.endUndoable(id, u)
			r.discardLater(u.dir)
		}
	}))
}

// over records on disk that a command must not be undone any more. Otherwise a later run would undo changes that peers
// have seen, or that were made since.
func (r *Replica) over(u *undoable) error {
	if err := r.root.Move("undo.over", path.Join(u.dir, beforeList), path.Join(u.dir, beforeOver)); err != nil {
		return err
	}
	if err := r.root.SyncFS(); err != nil { // the disk fails, of which more is told elsewhere
		r.log.Warn("it is not sure that it is on disk how a command ended", "cause", err)
	}
	return nil
}

// discardLater removes copies that are not needed any more, while the loop goes on.
func (r *Replica) discardLater(dir string) {
	r.loop.Go(func() {
		if err := r.discardCopies(dir); folder.IgnoreMissing(err) != nil {
			r.log.Warn("copies of what a command could change cannot be removed: they go at the next start", "path", dir, "cause", err)
		}
	})
}

// endUndoable resumes the versions that wait in the scope of a command.
func (r *Replica) endUndoable(id locking.RequestID, u *undoable) {
	if r.undoables[id] != u {
		return
	}
	delete(r.undoables, id)
	for path := range r.paths.with(inbound) {
		if u.scope.Covers(onePath(path)) {
			r.resume(path)
		}
	}
	r.loop.WakeIn(0)
}

// UndoBatch puts everything back as it was before the command under the lock id began. The error says what could not be
// put back, and where it is instead.
func (r *Replica) UndoBatch(ctx context.Context, id locking.RequestID) error {
	var u *undoable
	if err := r.loop.Do(ctx, func() {
		if u = r.undoables[id]; u != nil && u.stays {
			u = nil
		}
		if u == nil || u.undone != nil {
			return
		}
		u.undone = make(chan struct{})
		r.loop.Go(func() {
			defer close(u.undone)
			u.err = r.undoCommand(id, u)
		})
	}); err != nil || u == nil {
		return err
	}
	select {
	case <-u.undone:
		return u.err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// undoCommand restores the scope of a command. The waiting changes go on only after the restored files were read.
// Otherwise the command's changes would be sent.
func (r *Replica) undoCommand(id locking.RequestID, u *undoable) error {
	if err := r.loop.Await(r.ctx, func() bool { return r.scanned }); err != nil {
		return err
	}
	_, list, err := r.savedIn(path.Join(u.dir, beforeList))
	if err != nil {
		r.log.Error("what a command did cannot be undone, and stays", "scope", u.scope.String(), "cause", err)
		return errors.Join(err, r.loop.Do(r.ctx, func() { r.dropUndoable(id, u) }))
	}
	b := &puttingBack{r: r, dir: u.dir, was: make(map[string]*savedPath, len(list)), first: make(map[int]string)}
	b.all(u.scope.Path, list)
	if err := r.seenUndone(u.scope); err != nil {
		return err // the node ends: the next run goes on
	}
	for err := r.over(u); err != nil; err = r.over(u) {
		r.log.Warn("it cannot be written down that a command was undone: until then, nothing there goes out", "scope", u.scope.String(), "cause", err)
		select {
		case <-time.After(time.Second):
		case <-r.ctx.Done():
			return err
		}
	}
	r.log.Info("what a command did under its lock was undone", "scope", u.scope.String(), "changed", b.changed, "failed", b.failed)
	r.discardLater(u.dir)
	return errors.Join(b.error(), r.loop.Do(r.ctx, func() { r.dropUndoable(id, u) }))
}

// dropUndoable is endUndoable, and drops the command's batch too.
func (r *Replica) dropUndoable(id locking.RequestID, u *undoable) {
	r.dropBatch(id)
	r.endUndoable(id, u)
}

// seenUndone waits until the loop has seen the restored state of s. It looks again at each change that was found
// earlier, because the undo may have removed it.
func (r *Replica) seenUndone(s locking.Scope) error {
	for range 2 {
		if err := r.watcher.Flush(r.ctx); err != nil {
			return err
		}
		if err := r.loop.Await(r.ctx, func() bool { return !r.readsIn(s) }); err != nil {
			return err
		}
		if err := r.loop.Do(r.ctx, func() {
			for path := range r.paths.with(changedHere) {
				if s.Covers(onePath(path)) {
					r.paths.setChange(path, nil)
					r.look(path, false)
				}
			}
		}); err != nil {
			return err
		}
	}
	return r.loop.Await(r.ctx, func() bool { return !r.readsIn(s) })
}

// A puttingBack brings what stands in a scope to what a list says.
type puttingBack struct {
	r       *Replica
	dir     string // with the copies
	was     map[string]*savedPath
	first   map[int]string // by copy: where it stands
	changed int
	failed  int
	err     error // of the first that failed
}

// all restores a scope: it clears what is new, and puts back what is in list.
func (b *puttingBack) all(scope string, list []savedPath) {
	for i := range list {
		b.was[string(list[i].Path)] = &list[i]
	}
	b.clear(scope)
	b.each(slices.All(list), b.put)
	b.each(slices.Backward(list), func(one *savedPath) error {
		if one.Copy != 0 {
			return nil
		}
		return b.finishDir(one)
	})
}

// undoTurn limits how long one turn of the loop restores files.
const undoTurn = 5 * time.Millisecond

// each calls do in the loop for every saved path, for many paths in each turn.
func (b *puttingBack) each(list iter.Seq2[int, savedPath], do func(one *savedPath) error) {
	next, stop := iter.Pull2(list)
	defer stop()
	for more := true; more; {
		stopped := b.r.loop.Do(b.r.ctx, func() {
			for end := time.Now().Add(undoTurn); more && time.Now().Before(end); {
				var one savedPath
				if _, one, more = next(); more {
					b.failedAt(string(one.Path), do(&one))
				}
			}
		})
		if stopped != nil {
			return
		}
	}
}

// try does something to a path, in the loop.
func (b *puttingBack) try(path string, do func() error) {
	_ = b.r.loop.Do(b.r.ctx, func() { b.failedAt(path, do()) }) // when the node ends, its next run goes on
}

// failedAt notes a failure, if err is one. A failure does not stop the undo.
func (b *puttingBack) failedAt(path string, err error) {
	if err == nil {
		return
	}
	if b.failed++; b.err == nil {
		b.err = fmt.Errorf("%s: %w", path, err)
	}
	b.r.log.Warn("this could not be put back as it was before a command",
		"path", path, "cause", err, "remedy", "resonate restore "+path)
}

func (b *puttingBack) error() error {
	if b.failed == 0 {
		return nil
	}
	return fmt.Errorf("%d paths could not be put back as they were, and what is missing is in the history; the first: %w", b.failed, b.err)
}

// clear moves to the history each path at or below p that is new, has become a directory, or has ceased to be one.
func (b *puttingBack) clear(p string) {
	r := b.r
	if p != "" {
		info, err := r.root.Lstat(p)
		was := b.was[p]
		switch {
		case err != nil, info.Kind == beneath.Other:
			return
		case was == nil, (was.Info.Kind == beneath.Dir) != (info.Kind == beneath.Dir):
			b.changed++
			b.try(p, func() error { return r.inWritable(p, func() error { return r.keep(p, p) }) })
			return
		case info.Kind != beneath.Dir:
			return
		case info.Mode&0o700 != 0o700:
			b.try(p, func() error { return r.root.Chmod("undo.chmod", p, info.Mode|0o700) })
		}
	}
	entries, err := r.root.ReadDir(dirPath(p))
	if err != nil {
		b.try(p, func() error { return err })
	}
	for _, e := range entries {
		if below := merkle.Join(p, e.Name); !folder.IsOurs(below) && !folder.IsBeside(below) {
			b.clear(below)
		}
	}
}

// put restores one saved path.
func (b *puttingBack) put(one *savedPath) error {
	r, p := b.r, string(one.Path)
	now, err := r.root.Lstat(p)
	if one.Copy == 0 {
		if err == nil {
			return nil
		}
		b.changed++
		return r.inWritable(p, func() error { return r.root.Mkdir("undo.mkdir", p, 0o700) })
	}
	first, linked := b.first[one.Copy]
	if !linked {
		b.first[one.Copy] = p
	}
	if err == nil && now == one.Info {
		return nil
	}
	temp := path.Join(b.dir, strconv.Itoa(one.Copy))
	if linked {
		at, statErr := r.root.Lstat(first)
		if statErr != nil || err == nil && at.Inode == now.Inode {
			return statErr
		}
		temp = r.folder.TempName()
		if err := r.root.Link("undo.link", first, temp); err != nil {
			return err
		}
	} else if info, err := r.root.Lstat(temp); folder.Absent(err) || err == nil && info.Inode != one.Inode {
		return nil // it went there in an earlier run
	}
	b.changed++
	return b.swap(temp, p)
}

// swap moves temp to p, and the old file at p to the history. If that fails, temp goes to the history.
func (b *puttingBack) swap(temp, p string) error {
	r := b.r
	err := r.inWritable(p, func() error { return r.swapBack(temp, p) })
	if errors.Is(err, syscall.EXDEV) {
		dir, _ := merkle.SplitPath(p)
		r.paths.mark(dir, noRenames)
		beside := r.tempAt(p)
		if _, err = r.folder.CopyFile(temp, beside); err == nil {
			err = r.swapBack(beside, p)
		}
		if err != nil {
			r.removeOrLeave("undo.remove", beside)
		}
	}
	if err != nil {
		err = errors.Join(err, r.keep(temp, p))
	}
	return err
}

// finishDir restores the attributes of a directory, after its contents are back.
func (b *puttingBack) finishDir(one *savedPath) error {
	r, p := b.r, string(one.Path)
	now, err := r.root.Lstat(p)
	if err != nil || now == one.Info {
		return err
	}
	r.ownAs(p, one.Info)
	if _, err := r.root.SetXattrs("undo.xattrs", p, one.Xattrs); err != nil {
		return err
	}
	if now, err = r.root.Lstat(p); err == nil && now.Mode != one.Info.Mode {
		err = r.root.Chmod("undo.chmod", p, one.Info.Mode)
	}
	if err == nil {
		err = r.root.SetMTime("undo.mtime", p, one.Info.MTime)
	}
	return err
}

// loadUndoables finds the commands of the last run that may have to be undone. Their changes go on gathering. It
// removes the copies that are no longer needed.
func (r *Replica) loadUndoables() {
	r.undoables = make(map[locking.RequestID]*undoable)
	entries, _ := r.root.ReadDir(beforeDir) // mostly there is none
	for _, e := range entries {
		dir := path.Join(beforeDir, e.Name)
		s, _, err := r.savedIn(path.Join(dir, beforeList))
		id, idErr := hex.DecodeString(e.Name)
		if err == nil && idErr == nil && len(id) == len(locking.RequestID{}) {
			r.undoables[locking.RequestID(id)] = &undoable{scope: s, dir: dir}
			r.batches[locking.RequestID(id)] = s
			continue
		}
		if folder.Absent(err) {
			err = r.discardCopies(dir)
		}
		if err != nil {
			r.log.Warn("copies of what a command could change are left", "path", dir, "cause", err)
		}
	}
}
