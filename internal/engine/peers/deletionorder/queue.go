// Package deletionorder keeps a peer's deletions behind the new files that it has announced before them. Those may be
// what replaces the deleted ones, as an archive does. So this node has one or the other if the peer goes away.
//
// Later files do not delay a deletion, and neither do files that are blocked, as by a full disk.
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
	awaited      string // the file at which Release has last stopped
	anyDisplaced bool   // see TakeDisplaced
	run          *Run   // the latest
	weakest      *Run   // the smallest that Release has left waiting; nil: not known
}

type entry struct {
	path      string
	size      int64
	run       *Run // of a deletion that has been placed
	deletion  bool
	placed    bool // of a deletion
	displaced bool // it has lost its place once
}

// NewLine returns an empty Queue.
func NewLine() *Queue {
	return &Queue{files: make(map[string]*list.Element), deletions: make(map[string]*list.Element)}
}

// IsEmpty reports whether the line has no path.
func (l *Queue) IsEmpty() bool { return len(l.files)+len(l.deletions) == 0 }

// AddFile adds a new file, or a directory that may bring some. One that is in the line keeps its place. Otherwise it
// shares the place of the directory with, if that is in the line.
func (l *Queue) AddFile(path, with string, size int64) {
	l.RemoveDeletion(path)
	switch dir := l.files[with]; {
	case l.files[path] != nil:
		l.files[path].Value.(*entry).size = size
	case dir != nil:
		l.files[path] = l.placed.InsertAfter(&entry{path: path, size: size}, dir)
	default:
		l.files[path] = l.placed.PushBack(&entry{path: path, size: size})
	}
}

// RemoveFile removes a file. One that has not arrived may be announced again, perhaps under another name. So the
// deletions behind it lose their places, but each only once.
func (l *Queue) RemoveFile(path string, arrived bool) {
	file := l.files[path]
	if file == nil {
		return
	}
	for el := file.Next(); !arrived && el != nil && l.displaceable > 0; {
		e := el.Value.(*entry)
		if el = el.Next(); e.deletion && !e.displaced {
			l.RemoveDeletion(e.path)
			l.deletions[e.path] = l.unplaced.PushBack(&entry{path: e.path, run: e.run, deletion: true, displaced: true})
			l.anyDisplaced = true
		}
	}
	l.placed.Remove(file)
	delete(l.files, path)
}

// TakeDisplaced reports whether deletions have lost their places since the last call. Before they are placed again, the
// peer has to announce all that it has.
func (l *Queue) TakeDisplaced() bool {
	anyDisplaced := l.anyDisplaced
	l.anyDisplaced = false
	return anyDisplaced
}

// AddDeletion adds a deletion, unless it is in the line. It waits at least until Place is called.
func (l *Queue) AddDeletion(path string, size int64) {
	if l.RemoveFile(path, false); l.deletions[path] == nil {
		l.deletions[path] = l.unplaced.PushBack(&entry{path: path, size: size, deletion: true})
	}
}

// RemoveDeletion removes a deletion, and reports whether it was in the line.
func (l *Queue) RemoveDeletion(path string) bool {
	el := l.deletions[path]
	if el == nil {
		return false
	}
	delete(l.deletions, path)
	if e := el.Value.(*entry); !e.placed {
		l.unplaced.Remove(el)
	} else if l.placed.Remove(el); !e.displaced {
		l.displaceable--
	}
	return true
}

// HasUnplaced reports whether deletions wait for Place.
func (l *Queue) HasUnplaced() bool { return l.unplaced.Len() > 0 }

// Place puts the unplaced deletions behind all files. Call it when the peer has announced all that preceded them.
func (l *Queue) Place(now time.Time) {
	for l.HasUnplaced() {
		e := l.unplaced.Remove(l.unplaced.Front()).(*entry)
		if e.placed = true; !e.displaced {
			l.displaceable++
		}
		if l.weakest = nil; e.run == nil {
			l.run = l.run.Add(e.size, now)
			e.run = l.run
		}
		l.deletions[e.path] = l.placed.PushBack(e)
	}
}

// Release removes the deletions that are behind no coming file that could replace them, and calls resume for each.
func (l *Queue) Release(isComing func(path string) bool, resume func(path string)) {
	var smallest entry // of the coming files so far
	var weakest *Run
	for el := l.placed.Front(); el != nil && len(l.deletions) > l.unplaced.Len(); {
		e := el.Value.(*entry)
		switch el = el.Next(); {
		case e.deletion && !e.run.mayBecome(smallest.size):
			l.RemoveDeletion(e.path)
			resume(e.path)
		case e.deletion:
			if l.awaited = smallest.path; weakest == nil || e.run.bytes < weakest.bytes {
				weakest = e.run
			}
		case e.size > 0 && (smallest.size == 0 || e.size < smallest.size) && isComing(e.path):
			if smallest = *e; l.weakest != nil && l.weakest.mayBecome(e.size) { // all the rest waits
				l.awaited = e.path
				return
			}
		}
	}
	l.weakest = weakest
}

// Awaited reports whether a deletion is in the line, and a file that it waits for, if one is known.
func (l *Queue) Awaited(path string) (file string, waits bool) {
	el := l.deletions[path]
	if el != nil && el.Value.(*entry).placed {
		file = l.awaited
	}
	return file, el != nil
}

// FirstComing returns the first file that is coming, or "".
func (l *Queue) FirstComing(isComing func(path string) bool) string {
	for el := l.placed.Front(); el != nil; el = el.Next() {
		if e := el.Value.(*entry); !e.deletion && isComing(e.path) {
			return e.path
		}
	}
	return ""
}

// Deletions returns the paths of all deletions.
func (l *Queue) Deletions() iter.Seq[string] { return maps.Keys(l.deletions) }
