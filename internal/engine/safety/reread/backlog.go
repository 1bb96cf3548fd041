package reread

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"

	"resonate/internal/control"
)

// This file orders the files that are read again after an unclean boot, and counts the progress. reader.go reads them.

// A recordedFile is a file as it was recorded.
type recordedFile struct {
	Path  string
	MTime int64
	Size  int64
}

// A backlog holds the files that are to be read again after an unclean boot, the most recently modified first: programs
// that write in place keep writing to the same files. The zero backlog is empty.
type backlog struct {
	order   []*recordedFile // sorted; may still contain files that were removed
	pending map[string]*recordedFile
	count   control.Progress
	begun   time.Time // when the first batch was taken
}

// newBacklog returns a backlog of files.
func newBacklog(files []recordedFile) backlog {
	q := backlog{order: make([]*recordedFile, len(files)), pending: make(map[string]*recordedFile, len(files))}
	for i := range files {
		f := &files[i]
		q.order[i], q.pending[f.Path] = f, f
		q.count.BytesTotal += f.Size
	}
	q.count.FilesTotal = len(files)
	slices.SortFunc(q.order, func(a, b *recordedFile) int {
		return cmp.Or(cmp.Compare(b.MTime, a.MTime), cmp.Compare(a.Path, b.Path))
	})
	return q
}

// Len returns how many files are left.
func (q *backlog) Len() int { return len(q.pending) }

// has reports whether the file at path is still to be read.
func (q *backlog) has(path string) bool { return q.pending[path] != nil }

// All yields the files that are left.
func (q *backlog) All() iter.Seq[string] { return maps.Keys(q.pending) }

// Remove takes a file out of the queue, and reports whether it was there.
func (q *backlog) Remove(path string) bool {
	f := q.pending[path]
	if f == nil {
		return false
	}
	delete(q.pending, path)
	q.count.Files++
	q.count.Bytes += f.Size
	for len(q.order) > 0 && !q.holds(q.order[0]) {
		q.order = q.order[1:]
	}
	if len(q.pending) == 0 {
		*q = backlog{} // frees the memory
	}
	return true
}

func (q *backlog) holds(f *recordedFile) bool { return q.pending[f.Path] == f }

// move follows a file that was renamed.
func (q *backlog) move(from, to string) {
	if f := q.pending[from]; f != nil {
		q.Remove(to)
		delete(q.pending, from)
		f.Path, q.pending[to] = to, f
	}
}

// A batch has at most batchFiles files. It ends with the file that reaches batchBytes.
const (
	batchFiles = 64
	batchBytes = 8 << 20
)

// batch returns the paths to read next. They stay in the queue until they are removed.
func (q *backlog) batch(now time.Time) (paths []string) {
	if q.begun.IsZero() {
		q.begun = now
	}
	var size int64
	for _, f := range q.order {
		if len(paths) == batchFiles || size >= batchBytes {
			break
		}
		if q.holds(f) {
			paths, size = append(paths, f.Path), size+f.Size
		}
	}
	return paths
}

// position returns the latest mtime of the files that are left, if any are. After a restart it is enough to queue the
// files up to that time.
func (q *backlog) position() (mtime int64, left bool) {
	if len(q.order) == 0 {
		return 0, false
	}
	return q.order[0].MTime, true
}

// progress returns how much has been read, or nil if the queue is empty. partial bytes of the current batch are
// read already.
func (q *backlog) progress(partial int64, now time.Time) *control.Progress {
	if q.Len() == 0 {
		return nil
	}
	p := q.count
	p.What, p.SecondsLeft = "reread", -1
	p.Bytes = min(p.Bytes+partial, p.BytesTotal)
	if took := now.Sub(q.begun); !q.begun.IsZero() && took > time.Second/2 && p.Bytes > 0 {
		p.BytesPerSecond = float64(p.Bytes) / took.Seconds()
		p.SecondsLeft = float64(p.BytesTotal-p.Bytes) / p.BytesPerSecond
	}
	return &p
}
