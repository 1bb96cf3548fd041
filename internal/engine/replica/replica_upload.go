package replica

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/lock/fileapi"
	"resonate/internal/engine/state/intent"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file puts a script's files in place (see replica_files.go). A script can change several files atomically, under
// the locks of all their paths. If each file is as the script expects, the loop replaces all of them in one turn, and
// otherwise none:
//
//  1. It checks every path, and logs the intents of the whole batch. A node that is killed after that finishes the
//     batch at its next start.
//  2. It swaps the files in one by one, and keeps the old ones. If something interferes, such as a user's write, it
//     swaps them back and voids the intents.
//  3. It publishes the versions, which the peers receive as one batch (receive_batch.go).

// A scriptPart is one file of a script's request, during one attempt to put it in place.
type scriptPart struct {
	*fileapi.Change
	r  *Replica
	op operation

	content   placer.Content
	was       index.Disk       // the file that it replaces
	displaced placer.Displaced // where the replaced file is kept until all parts are in place
}

// Apply implements fileapi.Writer.
func (h fileHost) Apply(changes []*fileapi.Change, by reconcile.Author, together bool) (err error) {
	r := h.r
	work := make([]*scriptPart, len(changes))
	for i, c := range changes {
		work[i] = &scriptPart{Change: c, r: r, op: operation{ld: r.ledger, by: by}}
		if err := work[i].prepare(); err != nil {
			return fileapi.AboutPath(c.Path, work[i].failed(err))
		}
	}
	if together {
		err = r.putParts(work, by)
	} else if len(work) == 1 {
		err = work[0].put(r.applier.flushNow)
	}
	for _, c := range work {
		if c.displaced.Temp != "" {
			r.applier.keepSuperseded(c.displaced, c.New)
		}
	}
	if err != nil {
		return err
	}
	publish := func() {
		for _, c := range work {
			c.publish()
		}
	}
	if together {
		r.sessions.AnnounceBatch(by, false, len(work), nil, publish)
	} else {
		publish()
	}
	return nil
}

// prepare checks that the path is ready for the change.
func (c *scriptPart) prepare() error {
	r := c.r
	c.New = c.op.after(c.Old, c.New)
	c.was = r.catalog.LastDisk(c.Path)
	if c.File != nil {
		c.content = placer.Written(c.File.Temp, c.File.Disk, c.File.Blocks)
	}
	err := r.applier.prepareParents(c.Path, c.New, time.Time{})
	if err == nil {
		err = r.applier.verifyUnchanged(c.Path, c.New)
	}
	if err == nil && c.was.Kind == merkle.File {
		err = r.applier.checkUnused(c.Path, c.New, r.mountView.probe())
	}
	return err
}

// putParts puts all changes in place. If one fails, it undoes the earlier ones and voids the intents. If that fails
// too, queueRemainingParts completes the batch later.
func (r *Replica) putParts(work []*scriptPart, by reconcile.Author) error {
	if len(work) == 0 {
		return nil
	}
	err := r.placer.PrepareBatch(len(work), func(n int) (intent.Change, *placer.Content) {
		return intent.Change{Path: work[n].Path, Entry: work[n].New}, &work[n].content
	})
	if err != nil {
		return fileapi.DiskError(err)
	}
	void := intent.Void(work[0].Path, by.Stamp)
	if err := r.flusher.Now(); err != nil { // the contents were synced when they were received
		return errors.Join(fileapi.DiskError(err), r.placer.Intend(void))
	}
	for n, c := range work {
		err := c.put(noFlush)
		if err == nil {
			continue
		}
		for _, done := range work[:n] {
			if undoErr := done.undo(); undoErr != nil {
				return r.queueRemainingParts(work, errors.Join(err, undoErr))
			}
		}
		return errors.Join(err, r.placer.Intend(void), r.flusher.Now())
	}
	return nil
}

// put puts the change in place. The file that it displaces stays in c.displaced, so that undo can return it.
func (c *scriptPart) put(flush flushFunc) error {
	put := c.r.applier.newPut(c.Path, c.New, &c.content, nil)
	put.InPlace = put.InPlace && !c.r.mountView.replacesInMount(c.Path, c.New)
	p, ready, err := c.r.applier.preparePut(put, flush)
	if ready {
		err = c.r.applier.commitPut(&p, func(d placer.Displaced) { c.displaced = d })
	}
	if c.File != nil {
		c.File.Temp = c.content.Temp()
	}
	if err != nil {
		return fileapi.AboutPath(c.Path, c.failed(err))
	}
	return nil
}

// queueRemainingParts handles a batch that could be neither completed nor undone. It publishes the changes that are in
// place, and queues the others as incoming versions, so that they are retried until all are applied.
func (r *Replica) queueRemainingParts(work []*scriptPart, cause error) error {
	for _, c := range work {
		info, err := r.root.Lstat(c.Path)
		if c.File == nil && folder.Absent(err) || c.File != nil && err == nil && info.Inode == r.folder.AfterMove(c.File.Disk, info).Inode {
			c.publish()
			continue
		}
		in := &incoming{path: c.Path, theirs: c.New, alone: true}
		if c.File != nil {
			in.content, c.File.Temp = placer.Written(c.File.Temp, c.File.Disk, c.File.Blocks), ""
		}
		r.backlog.enqueue(in)
	}
	// The cause is not wrapped: it may ask for a retry, which would start over with half of the files in place.
	return fmt.Errorf("some files are not written yet; the node continues to write them: %w: %v", control.ErrTimeout, cause)
}

// undo takes back the change: the old file returns to its path.
func (c *scriptPart) undo() error {
	r := c.r
	defer r.markForScan(c.Path)
	info, err := r.root.Lstat(c.Path)
	inPlace := err == nil && r.folder.SameMoved(c.was, folder.DiskOf(info)).Or(c.displaced.Temp == "")
	if inPlace { // the content was the same, so only the mtime was changed
		return r.root.SetMTime("put.back", c.Path, c.was.MTime)
	}
	kept := c.displaced.Temp
	if kept == "" && (c.was.Kind != 0 || c.File == nil) {
		return fmt.Errorf("%s: there is no file to put back", c.Path)
	}
	if c.File == nil {
		err = r.placer.Add("put.back", kept, c.Path)
	} else {
		err = r.placer.TakeBack(c.Path, kept, func() string {
			c.File.Temp = r.folder.TempName() + folder.Partial
			return c.File.Temp
		})
	}
	if err == nil {
		c.displaced = placer.Displaced{}
	}
	return err
}

// publish makes a change the synced version of its path.
func (c *scriptPart) publish() {
	r, path, v := c.r, c.Path, newVersion{path: c.Path, entry: c.New}
	if rec := r.catalog.EnsureRecord(path); rec.Before() != nil { // a script's file replaces a version, and is never merged
		rec.SetBefore(nil)
	}
	if c.File != nil {
		v.data = c.File.Data
	}
	c.op.commit(v)
	r.scanner.rereadOwnRules(path)
	r.resume(path)
}

// failed converts an error in writing a script's file to the error that the script gets. An obstacle that goes away by
// itself becomes a fileapi.LaterError, so that the request is retried.
func (c *scriptPart) failed(err error) error {
	r := c.r
	var wait obstacle
	switch {
	case errors.As(err, &wait):
		return fileapi.LaterError{Why: "another operation is in progress at " + wait.path}
	case errors.Is(err, errChangedHere):
		return fileapi.LaterError{Why: "it was changed here just now"}
	case errors.Is(err, safefs.ErrInUse):
		return fileapi.LaterError{Why: "a program has it open for writing"}
	case errors.Is(err, errIgnoredInTheWay):
		return fmt.Errorf("%s: an ignored file is in the way: %w", c.Path, control.ErrNotSynced)
	case folder.Absent(err): // a parent directory was removed
		r.markForScan(dirOf(c.Path))
		return fileapi.LaterError{Why: "its directory was just removed"}
	case errors.Is(err, fs.ErrExist):
		return fileapi.LaterError{Why: "a file was just created there"}
	}
	return fmt.Errorf("put %s: %w", c.Path, fileapi.DiskError(err))
}
