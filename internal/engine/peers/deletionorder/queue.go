// Package deletionorder keeps deletions behind the earlier new files that may replace the deleted ones. A user who
// packs files into an archive and deletes them should not leave a peer with neither, if the sender goes away.
//
// rule.go decides which files could be such a replacement. The sender applies that rule to the files that it has not
// published (Unsent), and the receiver to those that it has not received (Queue). Later files do not delay a deletion,
// and neither do files that are blocked, as by a full disk.
//
// The receiver keeps a link behind the earlier new entries below its target in the same way: see links.go. Deletions
// and links are called followers. A follower is unplaced at first, because earlier files may not be announced yet. Once
// the peer has announced them, Place puts it behind all files in the queue. It is released when none of those that it
// needs is still coming.
//
// Everything here belongs to the replica's loop.
package deletionorder

import (
	"container/list"
	"iter"
	"maps"
	"time"
)

// A Queue has the new files that one peer has announced, and that peer's deletions and symbolic links that wait for
// them. The deletions and links are called followers.
type Queue struct {
	placed list.List // of *entry, the oldest first
	// unplaced lists, as *entry, the deletions and links that have no position yet, because the peer may still announce
	// files that came before them.
	unplaced  list.List
	files     map[string]*list.Element
	followers map[string]*list.Element
	links     map[string]bool // the followers that are links
	// displaceable counts the deletions and links in placed that RemoveFile may still move back to unplaced.
	displaceable int
	awaited      string // the file at which Release has last stopped early
	anyDisplaced bool   // see TakeDisplaced
	// run is the latest series of closely spaced deletions.
	run *Run
	// smallestRun is the series of deletions with the fewest bytes that Release has left waiting, or nil if that is
	// unknown.
	smallestRun *Run
}

type entry struct {
	path      string
	size      int64
	run       *Run   // of a deletion that has been placed
	awaited   string // the file that Release has last found a follower to wait for
	target    string // of a link, as a path in the folder
	follows   bool
	placed    bool // of a follower
	displaced bool // it has been moved back to unplaced once: see RemoveFile
}

// NewQueue returns an empty Queue.
func NewQueue() *Queue {
	return &Queue{files: make(map[string]*list.Element), followers: make(map[string]*list.Element), links: make(map[string]bool)}
}

// IsEmpty reports whether the queue has no path.
func (q *Queue) IsEmpty() bool { return len(q.files)+len(q.followers) == 0 }

// AddFile adds a new file, or a directory that may contain some. A path that is in the queue keeps its position.
// Otherwise it is inserted right after the directory named by with, if that is in the queue, or else at the end.
func (q *Queue) AddFile(path, with string, size int64) {
	q.RemoveFollower(path)
	switch dir := q.files[with]; {
	case q.files[path] != nil:
		q.files[path].Value.(*entry).size = size
	case dir != nil:
		q.files[path] = q.placed.InsertAfter(&entry{path: path, size: size}, dir)
	default:
		q.files[path] = q.placed.PushBack(&entry{path: path, size: size})
	}
}

// RemoveFile removes a file. If it has not arrived, it may be announced again, perhaps under another name. So the
// deletions and links behind it lose their positions, and wait for the next call of Place. That happens to each only
// once, so that they cannot wait forever.
func (q *Queue) RemoveFile(path string, arrived bool) {
	file := q.files[path]
	if file == nil {
		return
	}
	for el := file.Next(); !arrived && el != nil && q.displaceable > 0; {
		e := el.Value.(*entry)
		if el = el.Next(); e.follows && !e.displaced {
			q.RemoveFollower(e.path)
			q.addFollower(&entry{path: e.path, run: e.run, target: e.target, displaced: true})
			q.anyDisplaced = true
		}
	}
	q.placed.Remove(file)
	delete(q.files, path)
}

// TakeDisplaced reports whether deletions or links have lost their positions in the queue since the last call. The peer
// then has to announce all that it has, before Place is called for them again.
func (q *Queue) TakeDisplaced() bool {
	anyDisplaced := q.anyDisplaced
	q.anyDisplaced = false
	return anyDisplaced
}

// AddDeletion adds a deletion, unless it is in the queue. It waits at least until Place is called.
func (q *Queue) AddDeletion(path string, size int64) { q.addFollower(&entry{path: path, size: size}) }

// addFollower adds a deletion or a link, which has no position among the files until Place is called. If the queue has
// the same deletion or link already, that one stays where it is.
func (q *Queue) addFollower(e *entry) {
	q.RemoveFile(e.path, false)
	if el := q.followers[e.path]; el != nil && el.Value.(*entry).target == e.target {
		return
	}
	q.RemoveFollower(e.path)
	e.follows = true
	if q.followers[e.path] = q.unplaced.PushBack(e); e.target != "" {
		q.links[e.path] = true
	}
}

// RemoveFollower removes a deletion or a link, and reports whether it was in the queue.
func (q *Queue) RemoveFollower(path string) bool {
	el := q.followers[path]
	if el == nil {
		return false
	}
	delete(q.followers, path)
	delete(q.links, path)
	if e := el.Value.(*entry); !e.placed {
		q.unplaced.Remove(el)
	} else if q.placed.Remove(el); !e.displaced {
		q.displaceable--
	}
	return true
}

// HasUnplaced reports whether some deletions or links have no position among the files yet, and so wait for Place.
func (q *Queue) HasUnplaced() bool { return q.unplaced.Len() > 0 }

// Place puts the deletions and links that have no position yet behind all files. Call it when the peer has announced
// all that preceded them.
func (q *Queue) Place(now time.Time) {
	for q.HasUnplaced() {
		e := q.unplaced.Remove(q.unplaced.Front()).(*entry)
		if e.placed = true; !e.displaced {
			q.displaceable++
		}
		if q.smallestRun = nil; e.run == nil && e.target == "" {
			q.run = q.run.add(e.size, now)
			e.run = q.run
		}
		q.followers[e.path] = q.placed.PushBack(e)
	}
}

// Release removes the deletions that need not wait any more, because no file ahead of them could replace what they
// delete, and calls resume for each. Only the files for which isComing is true count. It skips the deletions that still
// wait for Place.
func (q *Queue) Release(isComing func(path string) bool, resume func(path string)) {
	var smallest entry // the smallest file so far that is still coming
	var smallestRun *Run
	for el := q.placed.Front(); el != nil && len(q.followers) > max(q.unplaced.Len(), len(q.links)); {
		e := el.Value.(*entry)
		switch el = el.Next(); {
		case e.target != "":
		case e.follows && !e.run.mayBecome(smallest.size):
			q.RemoveFollower(e.path)
			resume(e.path)
		case e.follows:
			if e.awaited = smallest.path; smallestRun == nil || e.run.bytes < smallestRun.bytes {
				smallestRun = e.run
			}
		case e.size > 0 && (smallest.size == 0 || e.size < smallest.size) && isComing(e.path):
			if smallest = *e; q.smallestRun != nil && q.smallestRun.mayBecome(e.size) { // all later deletions wait too
				q.awaited = e.path
				return
			}
		}
	}
	q.smallestRun = smallestRun
}

// Awaited reports whether a deletion or link at path waits in the queue, and returns a file that it waits for, if one
// is known.
func (q *Queue) Awaited(path string) (file string, waits bool) {
	el := q.followers[path]
	if el == nil {
		return "", false
	}
	e := el.Value.(*entry)
	switch {
	case !e.placed:
		return "", true
	case q.files[e.awaited] != nil, e.target != "":
		return e.awaited, true
	}
	return q.awaited, true
}

// FirstComing returns the first file that is coming, or "".
func (q *Queue) FirstComing(isComing func(path string) bool) string {
	for el := q.placed.Front(); el != nil; el = el.Next() {
		if e := el.Value.(*entry); !e.follows && isComing(e.path) {
			return e.path
		}
	}
	return ""
}

// Followers returns the paths of all deletions and links.
func (q *Queue) Followers() iter.Seq[string] { return maps.Keys(q.followers) }
