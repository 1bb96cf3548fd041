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

// A command that runs under a lock can be undone as a whole: its scope is copied before it begins (snapshot.go), what it
// changes there gathers (outbatch.go), and what peers change there waits. Unless it is said that what it did stays, all
// that is not as it was goes to the history when it has ended, and the copies go in its place. That are changes as a
// user could make them: when they are read, nothing is left to be let out. Whoever ends it half-way, the next run of
// this node goes on with it.

// An undoable is the scope of a command that may have to be undone.
type undoable struct {
	scope  locking.Scope
	dir    string        // with the copies
	stays  bool          // the command has ended well: what it did is not undone
	undone chan struct{} // closed when it is; nil: it is not being undone
	err    error         // what could not be put back; valid then
}

// undoPatience is how long a command waits that another one there is undone, and that what comes in is in place.
const undoPatience = 30 * time.Second

// HoldUndoable is HoldBatch for a command that can be undone: it returns when a copy of all in s is on the disk, or
// with the path that stands against that.
func (r *Replica) HoldUndoable(ctx context.Context, id locking.RequestID, s locking.Scope) error {
	if r.o.Lazy {
		return errors.New("nothing can be undone where some files are elsewhere: this node runs with -lazy")
	}
	u := &undoable{scope: s, dir: path.Join(beforeDir, hex.EncodeToString(id[:]))}
	within, cancel := context.WithTimeoutCause(ctx, undoPatience, errors.New("the folder is still being scanned, or something "+
		"there is still on its way in or being undone: see resonate status, and try again later"))
	defer cancel()
	err := r.await(within, func() bool {
		if r.undoables[id] == nil && !r.mayBegin(s) {
			return false
		}
		r.undoables[id] = u
		return true
	})
	saved := make(chan error, 1)
	if err == nil {
		err = r.do(ctx, func() { r.workers.Go(func() { saved <- r.saveOrDiscard(ctx, s, u.dir) }) })
	}
	if err == nil {
		err = <-saved
	}
	if err != nil {
		r.post(func() { r.endUndoable(id, u) })
		return err
	}
	r.HoldBatch(id, s)
	return nil
}

// saveOrDiscard is saveBefore, of which nothing is left where it fails.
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

// mayBegin tells whether nothing is under way in s that would go in, or be undone, while it is copied.
func (r *Replica) mayBegin(s locking.Scope) bool {
	for _, u := range r.undoables {
		if u.scope.Overlaps(s) {
			return false
		}
	}
	return r.scanned && !r.paths.any(inbound, func(p string) bool { return r.at(p).incoming[0].fetching && s.Covers(onePath(p)) })
}

// mayBeUndone tells whether a command runs that may change path, and may be undone: until it is known, nothing there
// comes in or goes out.
func (r *Replica) mayBeUndone(path string) bool {
	for _, u := range r.undoables {
		if u.scope.Covers(onePath(path)) {
			return true
		}
	}
	return false
}

// Withheld is mayBeUndone, for whoever is not the loop.
func (r *Replica) Withheld(ctx context.Context, path string) (is bool) {
	return r.do(ctx, func() { is = r.mayBeUndone(path) }) == nil && is
}

// mayBeUndoneBelow tells whether that is so of anything at or below some paths; "" is none.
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
	return r.do(ctx, func() { is = r.undoables[id] != nil }) == nil && is
}

// KeepBatch has what a command did stay: it is let out by EndBatch. It fails where that is being undone.
func (r *Replica) KeepBatch(ctx context.Context, id locking.RequestID) error {
	var u *undoable
	if err := r.do(ctx, func() {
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
	return errors.Join(err, r.do(context.WithoutCancel(ctx), func() {
		if u.stays = err == nil; u.stays {
			r.endUndoable(id, u)
			r.discardLater(u.dir)
		}
	}))
}

// over writes down that a command is not to be undone, or no more: a later run would else undo what others have seen,
// or what was changed since.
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
	r.workers.Go(func() {
		if err := r.discardCopies(dir); folder.IgnoreMissing(err) != nil {
			r.log.Warn("copies of what a command could change cannot be removed: they go at the next start", "path", dir, "cause", err)
		}
	})
}

// endUndoable has what waits in the scope of a command go on.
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
	r.wakeIn(0)
}

// UndoBatch puts everything back as it was before the command under the lock id began. The error says what could not
// be, and where it is instead.
func (r *Replica) UndoBatch(ctx context.Context, id locking.RequestID) error {
	var u *undoable
	if err := r.do(ctx, func() {
		if u = r.undoables[id]; u != nil && u.stays {
			u = nil
		}
		if u == nil || u.undone != nil {
			return
		}
		u.undone = make(chan struct{})
		r.workers.Go(func() {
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

// undoCommand puts back what was there. What waits there goes on only when that was read: else what the command did
// would be sent.
func (r *Replica) undoCommand(id locking.RequestID, u *undoable) error {
	if err := r.await(r.ctx, func() bool { return r.scanned }); err != nil {
		return err
	}
	_, list, err := r.savedIn(path.Join(u.dir, beforeList))
	if err != nil {
		r.log.Error("what a command did cannot be undone, and stays", "scope", u.scope.String(), "cause", err)
		return errors.Join(err, r.do(r.ctx, func() { r.dropUndoable(id, u) }))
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
	return errors.Join(b.error(), r.do(r.ctx, func() { r.dropUndoable(id, u) }))
}

// dropUndoable ends the gathering, too.
func (r *Replica) dropUndoable(id locking.RequestID, u *undoable) {
	r.dropBatch(id)
	r.endUndoable(id, u)
}

// seenUndone returns when it was found that all in s is as it was. What had been found before is looked at again: it
// may be of what is gone.
func (r *Replica) seenUndone(s locking.Scope) error {
	for range 2 {
		if err := r.watcher.Flush(r.ctx); err != nil {
			return err
		}
		if err := r.await(r.ctx, func() bool { return !r.readsIn(s) }); err != nil {
			return err
		}
		if err := r.do(r.ctx, func() {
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
	return r.await(r.ctx, func() bool { return !r.readsIn(s) })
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

// all goes through all that there is in a scope, and all that was.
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

// undoTurn is for how long the loop puts back at a time.
const undoTurn = 5 * time.Millisecond

// each does something to all that was there, many in each turn of the loop.
func (b *puttingBack) each(list iter.Seq2[int, savedPath], do func(one *savedPath) error) {
	next, stop := iter.Pull2(list)
	defer stop()
	for more := true; more; {
		stopped := b.r.do(b.r.ctx, func() {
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
	_ = b.r.do(b.r.ctx, func() { b.failedAt(path, do()) }) // when the node ends, its next run goes on
}

// failedAt notes what could not be done, if anything. It is in the way of nothing else.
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

// clear takes what was not there, or was a directory and is none, to the history; or the other way round.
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

// put has what was at a path stand there again.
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

// swap puts temp at p, and what stands there into the history. What cannot go there goes to the history itself.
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

// finishDir gives a directory what it had, when all that was in it is there.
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

// loadUndoables finds the commands of the last run that may have to be undone; what they changed gathers still. Copies
// that are not needed any more go.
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
