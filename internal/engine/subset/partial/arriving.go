package partial

import (
	"context"
	"slices"

	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A version that arrives by itself is read like one that was asked for, from the temporary file of its job.

// Joined lists the Downloads of such versions. It belongs to the loop. The zero value is empty.
type Joined struct{ list []*joined }

type joined struct {
	path   string
	entry  *merkle.Entry
	placed func(path string)
}

// Join returns a Download that reads what a running job fetches, or nil if that cannot be read now. The loop calls
// placed when that version, or an edit of it, is in the folder.
func (r *Reader) Join(ctx context.Context, all *Joined, job *transfer.Job, placed func(path string)) *Download {
	a := r.Receiver.ReadAhead(job)
	if a == nil {
		return nil
	}
	reading, stop := context.WithCancel(r.Loop.Context())
	c, j := r.newDownload(job.Path, &job.Entry.Attributes, stop), &joined{job.Path, job.Entry, placed}
	c.job = job
	c.ahead.Store(a)
	ended, late := func() bool { return r.Host.Job(job.Path, job.Entry.Content) != job }, false
	err := r.Loop.Do(ctx, func() {
		if late = ended(); late {
			return
		}
		all.list = append(all.list, j)
		r.Loop.Go(func() {
			_ = r.Loop.Await(reading, ended) // or the reader is done
			close(c.over)
			c.hangUp()
			<-reading.Done()
			r.Loop.Post(func() { all.list = slices.DeleteFunc(all.list, func(o *joined) bool { return o == j }) })
		})
	})
	if err != nil || late {
		c.Close()
		return nil
	}
	return c
}

// MayJoin reports whether a job, which may be nil, is worth reading before its end.
func MayJoin(job *transfer.Job) bool { return job.IsLong() && job.Entry.Size >= minPartialSize }

// Placed is called when the version e of a path is in the folder.
func (all *Joined) Placed(path string, e *merkle.Entry) {
	all.list = slices.DeleteFunc(all.list, func(j *joined) bool {
		edit := reconcile.EditsInPlace(j.entry, e) && e.Version.Vector.Covers(j.entry.Version.Vector)
		if j.path != path || !edit && !merkle.SameContent(j.entry, e) {
			return false
		}
		j.placed(path)
		return true
	})
}

// Move is called when a path has been renamed.
func (all *Joined) Move(from, to string) {
	for _, j := range all.list {
		if folder.Below(from)(j.path) {
			j.path = to + j.path[len(from):]
		}
	}
}
