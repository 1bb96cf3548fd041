// Package deletionorder keeps deletions behind the earlier new files that may replace the deleted ones, as an archive
// does. So a peer has one or the other if the sender goes away.
//
// rule.go decides which files could be such a replacement. The sender applies that rule to the files that it has not
// published (Unsent), and the receiver to those that it has not received (Queue). Later files do not delay a deletion,
// and neither do files that are blocked, as by a full disk.
//
// Everything here belongs to the replica's loop.
package deletionorder

import (
	"container/list"
	"iter"
	"maps"
	"time"
)

// A Queue has the new files and the waiting deletions of one session, by path.
type Queue struct {
	placed       list.List // of *entry, the oldest first
	unplaced     list.List // of *entry: the deletions before which more files may belong
	files        map[string]*list.Element
	deletions    map[string]*list.Element
	displaceable int    // how many deletions in placed may still lose their places
	awaited      string // the file at which Release has last stopped early
	anyDisplaced bool   // see TakeDisplaced
	run          *Run   // the latest
	weakest      *Run   // the smallest that Release has left waiting; nil: not known
}

type entry struct {
	path      string
	size      int64
	run       *Run   // of a deletion that has been placed
	awaited   string // the file that Release has last found a deletion to wait for
	deletion  bool
	placed    bool // of a deletion
	displaced bool // it has lost its place once
}

// NewQueue returns an empty Queue.
func NewQueue() *Queue {
	return &Queue{files: make(map[string]*list.Element), deletions: make(map[string]*list.Element)}
}

// IsEmpty reports whether the queue has no path.
func (q *Queue) IsEmpty() bool { return len(q.files)+len(q.deletions) == 0 }

// AddFile adds a new file, or a directory that may bring some. One that is in the queue keeps its place. Otherwise it
// shares the place of the directory with, if that is in the queue.
func (q *Queue) AddFile(path, with string, size int64) {
	q.RemoveDeletion(path)
	switch dir := q.files[with]; {
	case q.files[path] != nil:
		q.files[path].Value.(*entry).size = size
	case dir != nil:
		q.files[path] = q.placed.InsertAfter(&entry{path: path, size: size}, dir)
	default:
		q.files[path] = q.placed.PushBack(&entry{path: path, size: size})
	}
}

// RemoveFile removes a file. One that has not arrived may be announced again, perhaps under another name. So the
// deletions behind it lose their places, but each only once.
func (q *Queue) RemoveFile(path string, arrived bool) {
	file := q.files[path]
	if file == nil {
		return
	}
	for el := file.Next(); !arrived && el != nil && q.displaceable > 0; {
		e := el.Value.(*entry)
		if el = el.Next(); e.deletion && !e.displaced {
			q.RemoveDeletion(e.path)
			q.deletions[e.path] = q.unplaced.PushBack(&entry{path: e.path, run: e.run, deletion: true, displaced: true})
			q.anyDisplaced = true
		}
	}
	q.placed.Remove(file)
	delete(q.files, path)
}

// TakeDisplaced reports whether deletions have lost their places since the last call. Before they are placed again, the
// peer has to announce all that it has.
func (q *Queue) TakeDisplaced() bool {
	anyDisplaced := q.anyDisplaced
	q.anyDisplaced = false
	return anyDisplaced
}

// AddDeletion adds a deletion, unless it is in the queue. It waits at least until Place is called.
func (q *Queue) AddDeletion(path string, size int64) {
	if q.RemoveFile(path, false); q.deletions[path] == nil {
		q.deletions[path] = q.unplaced.PushBack(&entry{path: path, size: size, deletion: true})
	}
}

// RemoveDeletion removes a deletion, and reports whether it was in the queue.
func (q *Queue) RemoveDeletion(path string) bool {
	el := q.deletions[path]
	if el == nil {
		return false
	}
	delete(q.deletions, path)
	if e := el.Value.(*entry); !e.placed {
		q.unplaced.Remove(el)
	} else if q.placed.Remove(el); !e.displaced {
		q.displaceable--
	}
	return true
}

// HasUnplaced reports whether deletions wait for Place.
func (q *Queue) HasUnplaced() bool { return q.unplaced.Len() > 0 }

// Place puts the unplaced deletions behind all files. Call it when the peer has announced all that preceded them.
func (q *Queue) Place(now time.Time) {
	for q.HasUnplaced() {
		e := q.unplaced.Remove(q.unplaced.Front()).(*entry)
		if e.placed = true; !e.displaced {
			q.displaceable++
		}
		if q.weakest = nil; e.run == nil {
			q.run = q.run.add(e.size, now)
			e.run = q.run
		}
		q.deletions[e.path] = q.placed.PushBack(e)
	}
}

// Release removes the deletions that are behind no coming file that could replace them, and calls resume for each.
func (q *Queue) Release(isComing func(path string) bool, resume func(path string)) {
	var smallest entry // of the coming files so far
	var weakest *Run
	for el := q.placed.Front(); el != nil && len(q.deletions) > q.unplaced.Len(); {
		e := el.Value.(*entry)
		switch el = el.Next(); {
		case e.deletion && !e.run.mayBecome(smallest.size):
			q.RemoveDeletion(e.path)
			resume(e.path)
		case e.deletion:
			if e.awaited = smallest.path; weakest == nil || e.run.bytes < weakest.bytes {
				weakest = e.run
			}
		case e.size > 0 && (smallest.size == 0 || e.size < smallest.size) && isComing(e.path):
			if smallest = *e; q.weakest != nil && q.weakest.mayBecome(e.size) { // all the rest waits
				q.awaited = e.path
				return
			}
		}
	}
	q.weakest = weakest
}

// Awaited reports whether a deletion is in the queue, and a file that it waits for, if one is known.
func (q *Queue) Awaited(path string) (file string, waits bool) {
	el := q.deletions[path]
	if el == nil {
		return "", false
	}
	e := el.Value.(*entry)
	switch {
	case !e.placed:
		return "", true
	case q.files[e.awaited] != nil:
		return e.awaited, true
	}
	return q.awaited, true
}

// FirstComing returns the first file that is coming, or "".
func (q *Queue) FirstComing(isComing func(path string) bool) string {
	for el := q.placed.Front(); el != nil; el = el.Next() {
		if e := el.Value.(*entry); !e.deletion && isComing(e.path) {
			return e.path
		}
	}
	return ""
}

// Deletions returns the paths of all deletions.
func (q *Queue) Deletions() iter.Seq[string] { return maps.Keys(q.deletions) }
