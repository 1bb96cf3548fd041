// Package doclocks keeps an explicit lock attached to its document when the document is renamed.
//
// LocalLocks (own.go) lists the locks of this node's users. It remembers the inodes at their paths, so that the replica
// can recognise a rename, and delays publishing the rename until the new name is locked too. UnlockedRenames
// (unlocked.go) finds the renames that this node has made without a lock, and that may have to be undone.
package doclocks

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"resonate/internal/folder/index"
	"resonate/locking"
	"resonate/merkle"
)

// A Lock is an explicit lock that a user of this node holds on a path or a directory.
type Lock struct {
	Scopes []locking.Scope // its names: more than one during a rename
	Token  locking.Token
	Free   bool // it stays valid without a session with the lock service
	Waits  bool // a new name is not locked yet, so the rename must not be published

	CheckedOut []locking.Scope // the names that no other node can lock before Until, even while this one is offline
	Until      time.Time
}

// LocalLocks has the locks of this node's users. The zero value is empty. Any goroutine may call Set, Any, CheckOut,
// Covering and Watches; the other methods belong to the replica's loop.
type LocalLocks struct {
	count atomic.Int64

	mu      sync.Mutex
	byID    map[locking.RequestID]*Lock
	byScope map[locking.Scope][]*Lock
	waiting []*Lock
	watched map[string]*watch  // the locked paths, and the directories above them
	byInode map[uint64][]Trace // the watched paths by inode; nil: it has to be rebuilt
}

// A watch is a locked path, or a directory above one. Renaming it moves locks.
type watch struct {
	locks int
	seen  index.Disk // what was last found there; it may have no record yet
}

// A Trace is a file or directory that was at a locked path, or above one.
type Trace struct {
	Path string
	Disk index.Disk
}

// Set adds or replaces a lock. A Lock without scopes removes it.
func (o *LocalLocks) Set(id locking.RequestID, l Lock) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.byID == nil {
		o.byID, o.byScope = make(map[locking.RequestID]*Lock), make(map[locking.Scope][]*Lock)
		o.watched = make(map[string]*watch)
	}
	old := o.byID[id]
	delete(o.byID, id)
	if len(l.Scopes) > 0 {
		o.byID[id] = &l
		o.add(&l)
	}
	if old != nil {
		o.remove(old)
	}
	o.byInode = nil
	o.count.Store(int64(len(o.byID)))
}

func (o *LocalLocks) add(l *Lock) {
	if l.Waits {
		o.waiting = append(o.waiting, l)
	}
	for _, s := range l.Scopes {
		o.byScope[s] = append(o.byScope[s], l)
		for at := s.Path; at != ""; at, _ = merkle.SplitPath(at) {
			if o.watched[at] == nil {
				o.watched[at] = new(watch)
			}
			o.watched[at].locks++
		}
	}
}

func (o *LocalLocks) remove(l *Lock) {
	same := func(other *Lock) bool { return other == l }
	o.waiting = slices.DeleteFunc(o.waiting, same)
	for _, s := range l.Scopes {
		if o.byScope[s] = slices.DeleteFunc(o.byScope[s], same); len(o.byScope[s]) == 0 {
			delete(o.byScope, s)
		}
		for at := s.Path; at != ""; at, _ = merkle.SplitPath(at) {
			if o.watched[at].locks--; o.watched[at].locks == 0 {
				delete(o.watched, at)
			}
		}
	}
}

// CheckOut returns the token of an unexpired check-out (resonate lock -offline) that covers s.
func (o *LocalLocks) CheckOut(s locking.Scope) (_ locking.Token, ok bool) {
	if !o.Any() {
		return locking.Token{}, false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	now := time.Now()
	for _, l := range o.byID {
		covers := slices.ContainsFunc(l.CheckedOut, func(own locking.Scope) bool { return own.Covers(s) })
		// The monotonic clock stops during a suspend, and the wall clock may be set back.
		if covers && now.Before(l.Until) && now.Round(0).Before(l.Until) {
			return l.Token, true
		}
	}
	return locking.Token{}, false
}

// Any reports whether there is a lock.
func (o *LocalLocks) Any() bool { return o.count.Load() > 0 }

// Covering returns a lock that covers a path, or nil.
func (o *LocalLocks) Covering(path string) *Lock {
	if !o.Any() {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if list := o.byScope[locking.Scope{Kind: locking.OnePath, Path: path}]; list != nil {
		return list[0]
	}
	for at := path; ; at, _ = merkle.SplitPath(at) {
		if list := o.byScope[locking.Scope{Kind: locking.Tree, Path: at}]; list != nil {
			return list[0]
		}
		if at == "" {
			return nil
		}
	}
}

// Overlaps reports whether a lock covers a path, or something below it.
func (o *LocalLocks) Overlaps(path string) bool { return o.Covering(path) != nil || o.Watches(path) }

// Watches reports whether path is locked, or is a directory above a locked path, so that renaming it moves a lock.
func (o *LocalLocks) Watches(path string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.watched[path] != nil
}

// Saw records the file that a scan has found at a locked path or above one, so that Traces can find it after a rename.
func (o *LocalLocks) Saw(path string, d index.Disk) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if w := o.watched[path]; w != nil && (w.seen.Inode != d.Inode || d.Kind != merkle.Dir) {
		w.seen, o.byInode = d, nil
	}
}

// Traces returns the locked paths, and directories above them, at which an inode was recorded or last seen. recorded
// returns the record of a path.
func (o *LocalLocks) Traces(inode uint64, recorded func(string) index.Disk) []Trace {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.byInode == nil {
		o.byInode = make(map[uint64][]Trace, len(o.watched))
		for path, w := range o.watched {
			for _, d := range []index.Disk{recorded(path), w.seen} {
				if d.Kind != 0 {
					o.byInode[d.Inode] = append(o.byInode[d.Inode], Trace{path, d})
				}
			}
		}
	}
	return o.byInode[inode]
}

// RecordChanged is called when the record of a path has changed.
func (o *LocalLocks) RecordChanged(path string) {
	if !o.Any() {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.watched[path] != nil {
		o.byInode = nil
	}
}

// follows reports whether a lock that overlaps s is still waiting to lock its new name. While locks are unavailable,
// only a lock that needs no session counts, because any other ends with the session.
func (o *LocalLocks) follows(s locking.Scope, unavailable bool) bool {
	if !o.Any() {
		return false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.ContainsFunc(o.waiting, func(l *Lock) bool {
		return (l.Free || !unavailable) && slices.ContainsFunc(l.Scopes, s.Overlaps)
	})
}

// Delays reports whether the change of a path must wait, because a locked file was renamed and its new name is not
// locked yet. unavailable says that locks cannot be had at present.
func (o *LocalLocks) Delays(path string, unavailable bool) bool {
	return o.follows(locking.Scope{Kind: locking.OnePath, Path: path}, unavailable)
}

// DelaysMove reports whether a move has to wait until a lock has followed it to its new name.
func (o *LocalLocks) DelaysMove(to string, unavailable bool) bool {
	return o.follows(locking.Scope{Kind: locking.Tree, Path: to}, unavailable)
}
