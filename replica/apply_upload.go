package replica

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"resonate/control"
	"resonate/folder"
	"resonate/ignore"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/fileapi"
	"resonate/replica/internal/intent"
)

// A script can change several files atomically, under the locks of all their paths. If each file is as the script
// expects, the loop replaces all of them in one turn, and otherwise none. It first logs the intents of a batch, so a
// node that is killed half-way finishes the work at its next start. If something interferes, such as a user's write,
// the loop undoes its changes. The peers receive them as one batch (receive_batch.go).

// A scriptPart is one attempt to put a script's change in place.
type scriptPart struct {
	*fileapi.Change
	r   *Replica
	op  operation
	in  incoming
	was index.Disk // the file that it replaces
}

// Apply implements fileapi.Writer.
func (h fileHost) Apply(changes []*fileapi.Change, by reconcile.Author, together bool) (err error) {
	r := h.r
	work := make([]*scriptPart, len(changes))
	for i, c := range changes {
		work[i] = &scriptPart{Change: c, r: r, op: operation{r: r, by: by}}
		if err := work[i].prepare(); err != nil {
			return fileapi.AboutPath(c.Path, work[i].failed(err))
		}
	}
	if together {
		err = putParts(r, work, by)
	} else if len(work) == 1 {
		err = work[0].put()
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
		r.sessions.AnnounceBatch(by, len(work), nil, publish)
	} else {
		publish()
	}
	return nil
}

// prepare checks that the path is ready for the change.
func (c *scriptPart) prepare() error {
	r := c.r
	c.New = c.op.after(c.Old, c.New)
	c.in, c.was = incoming{path: c.Path, theirs: c.New, busy: c.BusySince}, r.catalog.LastDisk(c.Path)
	if c.File != nil {
		c.in.temp, c.in.disk, c.in.fetched = c.File.Temp, c.File.Disk, c.File.Blocks
	}
	err := r.makeWay(&c.in)
	if err == nil {
		err = r.asRecorded(&c.in)
	}
	if err == nil && c.was.Kind == merkle.File {
		err = r.notBusy(&c.in, c.Path)
	}
	return err
}

// putParts puts all changes in place, or none. If none, it writes an intent without an entry (see package recovery).
func putParts(r *Replica, work []*scriptPart, by reconcile.Author) error {
	if len(work) == 0 {
		return nil
	}
	parts := make([]*incoming, len(work))
	for n, c := range work {
		parts[n] = &c.in
	}
	if err := r.intendBatch(parts); err != nil {
		return fileapi.DiskError(err)
	}
	void := intent.Void(work[0].Path, by.Stamp)
	if err := r.flusher.Now(); err != nil { // the contents were synced when they were received
		return errors.Join(fileapi.DiskError(err), r.appendIntent(void))
	}
	for n, c := range work {
		c.in.durability = flushed
		err := c.put()
		if err == nil {
			continue
		}
		for _, done := range work[:n] {
			if back := done.undo(); back != nil {
				return putRest(r, work, errors.Join(err, back))
			}
		}
		return errors.Join(err, r.appendIntent(void), r.flusher.Now())
	}
	return nil
}

func (c *scriptPart) put() error {
	r := c.r
	err := r.put(&putting{in: &c.in, entry: c.New})
	if c.File != nil {
		c.File.Temp = c.in.temp
	}
	if err != nil {
		return fileapi.AboutPath(c.Path, c.failed(err))
	}
	return nil
}

// putRest handles changes that could be neither completed nor undone. It queues the missing ones, so that all arrive.
func putRest(r *Replica, work []*scriptPart, cause error) error {
	for _, c := range work {
		now, err := r.root.Lstat(c.Path)
		if c.File == nil && folder.Absent(err) || c.File != nil && err == nil && now.Inode == c.File.Disk.Inode {
			c.publish()
			continue
		}
		in := &incoming{path: c.Path, theirs: c.New, alone: true}
		if c.File != nil {
			in.temp, in.disk, in.fetched, c.File.Temp = c.File.Temp, c.File.Disk, c.File.Blocks, ""
		}
		r.enqueue(in)
	}
	// The cause is not wrapped: it may ask for a retry, which would start over with half of the files in place.
	return fmt.Errorf("some files are not written yet; the node continues to write them: %w: %v", control.ErrTimeout, cause)
}

// undo takes back the change: the old file returns to its path.
func (c *scriptPart) undo() error {
	r := c.r
	defer r.scanPath(c.Path, false)
	now, err := r.root.Lstat(c.Path)
	if err == nil && now.Inode == c.was.Inode { // it has the same content, and got another time
		return r.root.SetMTime("put.back", c.Path, c.was.MTime)
	}
	kept := ""
	if c.was.Kind != 0 {
		if kept, err = keptWithInode(r, c.Path, c.was.Inode); err != nil {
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
		c.File.Temp = r.folder.TempName() + folder.Partial
		return r.root.Move("put.again", from, c.File.Temp)
	})
}

// keptWithInode finds the file in the history that was displaced from path and has the given inode.
func keptWithInode(r *Replica, path string, inode uint64) (file string, err error) {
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

// publish makes a change the synced version of its path.
func (c *scriptPart) publish() {
	r, path, v := c.r, c.Path, newVersion{path: c.Path, entry: c.New}
	if rec := r.catalog.EnsureRecord(path); rec.Before() != nil { // a put replaces one version whole, and is never merged
		rec.SetBefore(nil)
	}
	if c.File != nil {
		v.data = c.File.Data
	}
	c.op.commit(v)
	if dir, name := merkle.SplitPath(path); name == ignore.Name {
		followRules(r, dir, r.rules.Adopt)
	}
	r.resume(path)
}

// failed turns err into a LaterError if the obstacle goes away by itself.
func (c *scriptPart) failed(err error) error {
	r, in := c.r, &c.in
	var wait waitError
	switch {
	case errors.As(err, &wait):
		return fileapi.LaterError{Why: "another operation is in progress at " + wait.path}
	case errors.Is(err, errChangedHere):
		return fileapi.LaterError{Why: "it was changed here just now"}
	case errors.Is(err, errBusy):
		if c.BusySince.IsZero() {
			c.BusySince = time.Now()
		}
		return fileapi.LaterError{Why: "a program has it open for writing"}
	case errors.Is(err, errIgnoredInTheWay):
		return fmt.Errorf("%s: an ignored file is in the way: %w", in.path, control.ErrNotSynced)
	case folder.Absent(err): // a parent directory was removed
		r.scanPath(dirOf(in.path), false)
		return fileapi.LaterError{Why: "its directory was just removed"}
	case errors.Is(err, fs.ErrExist):
		return fileapi.LaterError{Why: "a file was just created there"}
	}
	return fmt.Errorf("put %s: %w", in.path, fileapi.DiskError(err))
}
