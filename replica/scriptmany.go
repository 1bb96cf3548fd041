package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"resonate/control"
	"resonate/folder"
	"resonate/index"
	"resonate/locking"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/delivery"
)

// A script can change several files as one, under the locks of all their paths. If each file is as the script expects,
// the loop replaces all of them in one turn. Otherwise it replaces none. The loop first writes the intents of a batch
// (inbatch.go), so a node that is killed half-way finishes the work at its next start. If something interferes, such as
// a user who writes there at that instant, the loop takes back what it has done. The peers receive the changes as one
// batch.

// ErrWithheld tells that a command runs at the path, and that all changes there may still be undone with it.
var ErrWithheld = fmt.Errorf("a command with -rollback is running there: %w", control.ErrNotSynced)

// A ScriptChange is one of several that a script makes together.
type ScriptChange struct {
	control.FilePut
	File  *Received     // nil: what stands there is deleted
	Token locking.Token // of the lock of its path

	mine  *merkle.Entry // what it replaces
	entry *merkle.Entry // the new entry; nil: nothing changes
	in    incoming
	was   index.Disk // what stood there
}

// PutTogether makes all changes, or none: see control.Files. After ErrLockLost nothing was done.
func (r *Replica) PutTogether(ctx context.Context, changes []*ScriptChange) ([]control.FileVersion, error) {
	return r.putChanges(ctx, changes, true)
}

// putChanges makes all changes, or none. Without together there is one change, and it is not sent as a batch.
func (r *Replica) putChanges(ctx context.Context, changes []*ScriptChange, together bool) ([]control.FileVersion, error) {
	ctx, cancel := context.WithTimeout(ctx, putTime)
	defer cancel()
	if err := r.askMost(ctx); err != nil {
		return nil, err
	}
	defer r.notePuts(changes...)()
	versions, told, err := r.putAllWhenFree(ctx, changes, together)
	if err != nil {
		return nil, r.tooLate(ctx, changes, err)
	}
	if err := r.reachMost(ctx, told, changes...); err != nil {
		return nil, fmt.Errorf("%s: the change is stored on this node, but not yet on a majority of the voters, so it may be superseded: %w: %w",
			changes[0].Path, control.ErrTimeout, err)
	}
	return versions, nil
}

// putAllWhenFree makes all changes as soon as nothing stands against any of them. told are the peers that were told.
func (r *Replica) putAllWhenFree(ctx context.Context, changes []*ScriptChange, together bool) (versions []control.FileVersion, told delivery.Recipients, err error) {
	for {
		doErr := r.loop.Do(ctx, func() { err = r.mayPutAll(changes, together) })
		for _, c := range changes {
			if err == nil && doErr == nil && c.File != nil {
				err = c.File.dress(c.mine)
			}
		}
		if err == nil && doErr == nil {
			doErr = r.loop.Do(ctx, func() { versions, told, err = r.putAllNow(changes, together) })
		}
		var later laterError
		if doErr != nil || !errors.As(err, &later) {
			return versions, told, errors.Join(doErr, err)
		}
		select {
		case <-time.After(awaitStep):
		case <-ctx.Done():
			return nil, nil, fmt.Errorf("nothing was written: %w: %w: %w", later, control.ErrTimeout, context.Cause(ctx))
		}
	}
}

// mayPutAll returns why a change cannot be made now, or at all. Otherwise it notes which entry each change replaces.
func (r *Replica) mayPutAll(changes []*ScriptChange, together bool) error {
	var later error
	for _, c := range changes {
		if together && r.rollback.Covers(c.Path) {
			return fmt.Errorf("%s: %w", c.Path, ErrWithheld)
		}
		mine, err := r.mayPut(c.FilePut)
		if wait := (laterError{}); errors.As(err, &wait) { // another change may fail for good
			later = aboutPath(c.Path, err)
			continue
		}
		if err != nil {
			return err
		}
		c.mine = mine
	}
	return later
}

// aboutPath adds the path to a laterError.
func aboutPath(path string, err error) error {
	if wait := (laterError{}); errors.As(err, &wait) {
		return laterError{path + ": " + wait.why}
	}
	return err
}

// putAllNow makes all changes, and announces them as one batch.
func (r *Replica) putAllNow(changes []*ScriptChange, together bool) (versions []control.FileVersion, told delivery.Recipients, err error) {
	by, err := r.author()
	if err != nil {
		return nil, nil, ofScript(err)
	}
	var work []*ScriptChange
	for _, c := range changes {
		if err := r.planPut(c, by); err != nil {
			return nil, nil, aboutPath(c.Path, err)
		}
		if c.entry != nil {
			work = append(work, c)
		}
	}
	if together {
		err = r.putParts(work, by)
	} else if len(work) == 1 {
		err = r.putPart(work[0])
	}
	if err != nil {
		return nil, nil, err
	}
	r.catalog.Stamped(by)
	publish := func() {
		for _, c := range work {
			r.agreePut(c.Path, c.entry, c.File)
		}
	}
	if together {
		r.sessions.AnnounceBatch(by, len(work), publish)
	} else {
		publish()
	}
	told = r.delivery.Recipients()
	for _, c := range changes {
		v := r.versionOf(r.tree.Get(c.Path))
		if v == nil { // a deletion of what never was
			v = &control.FileVersion{Kind: merkle.Tombstone.String()}
		}
		versions = append(versions, *v)
	}
	return versions, told, nil
}

// planPut computes the new entry of one change, and checks that its path is ready for it.
func (r *Replica) planPut(c *ScriptChange, by reconcile.Author) error {
	switch now, err := r.mayPut(c.FilePut); {
	case err != nil:
		return err
	case !merkle.SameEntry(now, c.mine):
		return laterError{"it has just changed"}
	case !r.locks.Check(onePath(c.Path), c.Token):
		return ErrLockLost
	}
	by.Token = merkle.Token(c.Token)
	var attrs *merkle.Attributes
	c.in = incoming{path: c.Path, busy: c.in.busy}
	if c.File != nil {
		attrs = &c.File.attrs
		c.in.temp, c.in.disk, c.in.fetched = c.File.temp, c.File.disk, c.File.blocks
	}
	if c.entry = reconcile.MarkReplaced(reconcile.Publish(c.mine, attrs, by), c.mine, true, nil); c.entry == nil {
		return nil
	}
	c.in.theirs, c.was = c.entry, r.catalog.LastDisk(c.Path)
	err := r.makeWay(&c.in)
	if err == nil {
		err = r.asRecorded(&c.in)
	}
	if err == nil && c.was.Kind == merkle.File {
		err = r.notBusy(&c.in, c.Path)
	}
	if err != nil {
		return r.putFailed(&c.in, err)
	}
	return nil
}

// putParts puts all changes in place, or none. If none, it writes an intent without an entry (see withoutVoid).
func (r *Replica) putParts(work []*ScriptChange, by reconcile.Author) error {
	if len(work) == 0 {
		return nil
	}
	parts := make([]*incoming, len(work))
	for n, c := range work {
		parts[n] = &c.in
	}
	if err := r.intendBatch(parts); err != nil {
		return ofScript(err)
	}
	void := index.Intent{Path: work[0].Path, Batch: true, Hint: int64(by.Stamp)}
	if err := r.flusher.Now(); err != nil { // the contents were synced when they were received
		return errors.Join(ofScript(err), r.appendIntent(void))
	}
	for n, c := range work {
		c.in.durability = flushed
		err := r.putPart(c)
		if err == nil {
			continue
		}
		for _, done := range work[:n] {
			if back := r.takeAway(done); back != nil {
				return r.putRest(work, errors.Join(err, back))
			}
		}
		return errors.Join(err, r.appendIntent(void), r.flusher.Now())
	}
	return nil
}

// putPart puts one change in place.
func (r *Replica) putPart(c *ScriptChange) error {
	err := r.put(&putting{in: &c.in, entry: c.entry})
	if c.File != nil {
		c.File.temp = c.in.temp
	}
	if err != nil {
		return aboutPath(c.Path, r.putFailed(&c.in, err))
	}
	return nil
}

// putRest handles changes that could neither be put in place as one nor be taken back. It queues the missing ones, so
// that at least all of them arrive in the end.
func (r *Replica) putRest(work []*ScriptChange, cause error) error {
	for _, c := range work {
		now, err := r.root.Lstat(c.Path)
		if c.File == nil && folder.Absent(err) || c.File != nil && err == nil && now.Inode == c.File.disk.Inode {
			r.agreePut(c.Path, c.entry, c.File)
			continue
		}
		in := &incoming{path: c.Path, theirs: c.entry, alone: true}
		if c.File != nil {
			in.temp, in.disk, in.fetched, c.File.temp = c.File.temp, c.File.disk, c.File.blocks, ""
		}
		r.take(in)
	}
	// The cause is not wrapped: it may say that something is to be tried again, and that would begin anew with what is
	// half in place.
	return fmt.Errorf("some files are not written yet; the node continues to write them: %w: %v", control.ErrTimeout, cause)
}

// takeAway takes back one change: the old file returns to its path.
func (r *Replica) takeAway(c *ScriptChange) error {
	defer r.look(c.Path, false)
	now, err := r.root.Lstat(c.Path)
	if err == nil && now.Inode == c.was.Inode { // it has the same content, and got another time
		return r.root.SetMTime("put.back", c.Path, c.was.MTime)
	}
	kept := ""
	if c.was.Kind != 0 {
		if kept, err = r.keptWithInode(c.Path, c.was.Inode); err != nil {
			return err
		}
	}
	return r.inWritable(c.Path, func() error {
		from := c.Path
		switch {
		case c.File == nil:
			return r.root.Move("put.back", kept, c.Path)
		case kept != "":
			if err := r.root.Exchange("put.back", kept, c.Path); err != nil {
				return err
			}
			from = kept
		}
		c.File.temp = r.folder.TempName() + folder.Partial
		return r.root.Move("put.again", from, c.File.temp)
	})
}

// keptWithInode finds the file in the history that was displaced from path and has the given inode.
func (r *Replica) keptWithInode(path string, inode uint64) (file string, err error) {
	err = r.folder.Kept(path, func(k control.Kept) error {
		if info, err := r.root.Lstat(k.File); err == nil && k.Path == path && info.Inode == inode {
			file = k.File
		}
		return nil
	})
	if err == nil && file == "" {
		err = fmt.Errorf("%s: the replaced file is not in the history", path)
	}
	return file, err
}
